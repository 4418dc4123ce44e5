import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";

const GIB = 2 ** 30;

/** Turns a mirror into a machine whose first node has observed the inside, unless that is null. */
export function asMachine(module: ModuleView, failedUnits: string[] | null): ModuleView {
  const nodes = module.nodes.map((node, index): ModuleOnNode => {
    const inside =
      index === 0 && failedUnits !== null
        ? { sizeBytes: 40 * GIB, freeBytes: 12 * GIB, failedUnits }
        : undefined;
    const machine = { image: "/srv/machines/shop/root.img", isRunning: index === 0, inside };
    return { ...node, report: node.report && { ...node.report, machine } };
  });
  return { ...module, nodes };
}
