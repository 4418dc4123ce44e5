/** Docker moves as a whole: its store holds the images, containers, volumes and networks. */
import { existsSync } from "node:fs";
import { release } from "node:os";
import * as z from "zod/mini";
import { type DockerFacts, SURVEY_ITEMS_MAX } from "#model/contract/protect/inspection.ts";
import type { Sightings } from "./sightings.ts";
import { linesOf, query } from "./tools.ts";

export const DOCKER = "docker.service";
export const CONTAINERD = "containerd.service";
/** Newer releases keep their images in containerd's store. */
const OTHER_STORES = ["/var/lib/containerd", "/etc/docker"];
const PLUGIN_FOLDERS = ["/usr/libexec", "/usr/lib", "/usr/local/lib"];
/** The operator needs them on whichever node serves. */
export const DOCKER_TOOLS: readonly string[] = [
  ...["/usr/bin/docker", "/usr/bin/docker-compose", "/usr/local/bin/docker-compose"],
  ...PLUGIN_FOLDERS.map((folder) => `${folder}/docker/cli-plugins/docker-compose`),
];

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

async function listContainers(): Promise<z.infer<typeof Container>[]> {
  const ids = linesOf(await docker("ps", "--all", "--quiet"));
  if (ids.length === 0) return [];
  return z.array(Container).parse(JSON.parse(await docker("inspect", ...ids)));
}

const readInfo = async () => Info.parse(JSON.parse(await docker("info", "--format={{json .}}")));

const isUnrestarted = ({ State, HostConfig }: z.infer<typeof Container>): boolean =>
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

/** Also adds the stores, the bind mounts of all containers, and the folders of Compose projects. */
export async function inspectDocker(sightings: Sightings): Promise<DockerFacts> {
  const info = await readInfo();
  const stores: string[] = [];
  for (const path of [info.DockerRootDir, ...OTHER_STORES].filter(existsSync))
    stores.push((await sightings.add(path, "unit-directory", DOCKER))?.path ?? path);
  const unrestarted: string[] = [];
  for (const container of await listContainers()) {
    const { Name, Config, Mounts } = container;
    const name = Name.replace(/^\//u, "");
    for (const { Type, Source = "" } of Mounts)
      if (Type === "bind") await sightings.add(Source, "volume", name);
    const label = (key: string): string =>
      Config.Labels?.[`com.docker.compose.project.${key}`] ?? "";
    await sightings.add(label("working_dir"), "working-directory", name);
    for (const path of label("config_files").split(","))
      await sightings.add(path, "argument", name);
    if (isUnrestarted(container)) unrestarted.push(name);
  }
  return {
    stores,
    driver: info.Driver,
    kernel: release(),
    isSwarm: info.Swarm.LocalNodeState !== "inactive",
    hasLiveRestore: info.LiveRestoreEnabled === true,
    unrestarted: unrestarted.slice(0, SURVEY_ITEMS_MAX),
  };
}
