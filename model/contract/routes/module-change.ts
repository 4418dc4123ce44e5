import { INLINE_BYTES_MAX, ModuleChange, ModuleChangeAnswer } from "../cluster/module-changes.ts";
import { declareRoute } from "./route.ts";

export const moduleChangeApi = {
  submit: declareRoute("POST", "/v1/clusters/:c/modules/:m/changes", {
    role: "admin",
    body: ModuleChange,
    bodyBytesMax: 1.5 * INLINE_BYTES_MAX,
    response: ModuleChangeAnswer,
  }),
};
