import * as z from "zod/mini";
import { METRICS_CONTENT_TYPE } from "../../metrics/metrics.ts";
import { declareRoute } from "./route.ts";

const SHARD = /^([1-9]\d{0,2})\/([1-9]\d{0,2})$/;

/** `2/4` selects the second of four parts, over which the clusters are spread by their names. */
const Shard = z.string().check(
  z.refine((text) => {
    const [, part, parts] = SHARD.exec(text) ?? [];
    return Number(part) <= Number(parts);
  }, "expected PART/PARTS, such as 2/4"),
);

export const metricsApi = {
  get: declareRoute("GET", "/metrics", {
    role: "viewer",
    scope: "anywhere",
    query: z.object({
      prefix: z.optional(z.string().check(z.maxLength(63))),
      shard: z.optional(Shard),
    }),
    response: METRICS_CONTENT_TYPE,
  }),
};
