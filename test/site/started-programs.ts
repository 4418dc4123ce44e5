import type { Site } from "./site.ts";

/** The `sleep` is one of them. */
const COUNT = `read -r a </proc/sys/kernel/ns_last_pid; sleep 60; read -r b </proc/sys/kernel/ns_last_pid; echo $((b - a - 1))`;

/** Counts the processes and threads that a node starts, including those of its machines. */
export const programsInMinute = async (site: Site, node: string): Promise<number> =>
  Number(await site.on(node, COUNT));
