/** Docker moves as a whole: its store holds the images, containers, volumes and networks. */
import { existsSync } from "node:fs";
import { release } from "node:os";
import { type DockerFacts, SURVEY_ITEMS_MAX } from "#model/contract/protect/inspection.ts";
import { isUnrestarted, listContainers, readInfo } from "../../system/docker-engine.ts";
import type { Sightings } from "./sightings.ts";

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
