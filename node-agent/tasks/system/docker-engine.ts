/** Queries the node's Docker engine, and starts its containers. */
import * as z from "zod/mini";
import { SURVEY_ITEMS_MAX } from "#model/contract/protect/inspection.ts";
import { linesOf, query } from "./tools.ts";

const Info = z.object({
  DockerRootDir: z.string(),
  Driver: z.string(),
  LiveRestoreEnabled: z.optional(z.boolean()),
  Swarm: z.object({ LocalNodeState: z.string() }),
});
const Container = z.object({
  Name: z.string(),
  State: z.object({ Running: z.boolean() }),
  HostConfig: z.object({ RestartPolicy: z.object({ Name: z.string() }) }),
  Config: z.object({ Labels: z.nullable(z.record(z.string(), z.string())) }),
  Mounts: z.array(z.object({ Type: z.string(), Source: z.optional(z.string()) })),
});

const docker = (...args: readonly string[]): Promise<string> =>
  query("docker", ["--host=unix:///run/docker.sock", ...args]);

export async function listContainers(): Promise<z.infer<typeof Container>[]> {
  const ids = linesOf(await docker("ps", "--all", "--quiet"));
  if (ids.length === 0) return [];
  return z.array(Container).parse(JSON.parse(await docker("inspect", ...ids)));
}

export const readInfo = async () =>
  Info.parse(JSON.parse(await docker("info", "--format={{json .}}")));

export const isUnrestarted = ({ State, HostConfig }: z.infer<typeof Container>): boolean =>
  State.Running && !["always", "unless-stopped"].includes(HostConfig.RestartPolicy.Name);

export const inspectRestarts = async () => ({
  hasLiveRestore: (await readInfo()).LiveRestoreEnabled === true,
  unrestarted: (await listContainers())
    .filter(isUnrestarted)
    .map(({ Name }) => Name.replace(/^\//u, ""))
    .slice(0, SURVEY_ITEMS_MAX),
});

export const runningContainers = async (): Promise<string[]> =>
  linesOf(await docker("ps", "--quiet"));

/** Skips those that no longer exist. */
export async function startContainers(ids: readonly string[]): Promise<void> {
  const all = ids.length === 0 ? [] : linesOf(await docker("ps", "--all", "--quiet"));
  const existing = ids.filter((id) => all.includes(id));
  if (existing.length > 0) await docker("start", ...existing);
}
