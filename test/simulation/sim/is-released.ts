/** The node runs the last release's decisions (released-voters.ts), which predate S14. */
export const isReleased = (nodeId: string): boolean =>
  (process.env["MIRRORFARM_RELEASED"] ?? "").split(",").includes(nodeId);
