import type { ApiFailure } from "#model/contract/errors.ts";
import { NodeServices, type ServiceList } from "#model/contract/protect/protect.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { requireAnswer } from "../inspection/ask-node.ts";
import { type InspectionTarget, installedModules } from "../inspection/installed-modules.ts";

export async function listServices(
  target: InspectionTarget,
  nodeId: string,
): Promise<Result<ServiceList, ApiFailure>> {
  const [found, modules] = await Promise.all([
    requireAnswer(target, nodeId, {
      question: { kind: "services" },
      answer: NodeServices,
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
