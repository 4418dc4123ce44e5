/** Uploads of a node whose control plane was lost. The recovery token in the body authorizes them. */
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import { recoverFromNode, storeRecoveryPiece } from "../../access/nodes/recovery.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const recoveryRoutes = (deps: ApiDeps): readonly Route[] => [
  route(enrolmentApi.uploadRecoveryPiece, {
    change: null,
    summary: "Stores part of a module archive for the holder of a recovery token.",
    handle: ({ body }) => storeRecoveryPiece(deps.cp, deps.ca, body),
  }),
  route(enrolmentApi.recover, {
    change: null,
    summary: "Rebuilds a cluster's settings and modules from the holder of a recovery token.",
    handle: ({ body }) => recoverFromNode(deps.cp, deps.ca, body),
  }),
];
