import type { ModuleView } from "../contract/status/snapshot.ts";

export type TimersInUse = {
  readonly moduleId: string;
  readonly nodeId: string;
  /** Null if the node is not reporting it. */
  readonly profile: string | null;
};

export const timersInUse = (modules: readonly ModuleView[]): readonly TimersInUse[] =>
  modules
    .filter(({ configuration }) => configuration.mode === "mirror")
    .flatMap(({ id, nodes }) =>
      nodes.map(({ nodeId, silent, report }) => ({
        moduleId: id,
        nodeId,
        profile: silent ? null : (report?.timers ?? null),
      })),
    );
