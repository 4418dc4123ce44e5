import type { ApiFailure } from "#model/contract/errors.ts";
import { NodeServices, type ServiceList } from "#model/contract/protect/protect.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { requireAnswer } from "./ask-node.ts";
import { type InspectionTarget, installedModules } from "./installed-modules.ts";

/** Below the 10 s that clients wait for a response. */
const WAIT_MS = 7_000;

export async function listServices(
  target: InspectionTarget,
  nodeId: string,
): Promise<Result<ServiceList, ApiFailure>> {
  const [found, modules] = await Promise.all([
    requireAnswer(target, nodeId, {
      question: { kind: "services" },
      answer: NodeServices,
      waitMs: WAIT_MS,
    }),
    installedModules(target, [nodeId]),
  ]);
  if (!found.ok) return found;
  const services = found.value.map((service) => ({
    ...service,
    module: modules.find(({ units }) => units.includes(service.unit))?.id ?? null,
  }));
  return ok({ services });
}
