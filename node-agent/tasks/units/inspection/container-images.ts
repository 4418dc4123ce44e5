/** The images of Podman's containers. A node without Podman has none. */
import { SURVEY_ITEMS_MAX, type Survey } from "#model/contract/protect/inspection.ts";
import { readUnits } from "../../../modules/processes/unit-facts.ts";
import { linesOf, query } from "../../system/tools.ts";

const NOT_INSTALLED = ["ENOENT"];

export async function imagesOf(processIds: readonly number[]): Promise<string[]> {
  if (processIds.length === 0) return [];
  const output = await query("podman", ["ps", "--format", "{{.Pid}} {{.Image}}"], NOT_INSTALLED);
  const images = linesOf(output).flatMap((line) => {
    const [id, image = ""] = line.split(" ");
    return processIds.includes(Number(id)) ? [image] : [];
  });
  return [...new Set(images)];
}

export async function missingImages(images: readonly string[]): Promise<string[]> {
  if (images.length === 0) return [];
  const format = "{{.Repository}}:{{.Tag}}\n{{.Repository}}@{{.Digest}}";
  const present = linesOf(await query("podman", ["images", "--format", format], NOT_INSTALLED));
  return images.filter((image) => !present.includes(image));
}

/** The ids of those images that the node has. */
export async function imageIds(names: readonly string[]): Promise<Map<string, string>> {
  if (names.length === 0) return new Map();
  const args = ["images", "--no-trunc", "--format", "{{.Repository}}:{{.Tag}} {{.ID}}"];
  const found = linesOf(await query("podman", args, NOT_INSTALLED)).map((line) => line.split(" "));
  return new Map(
    found.flatMap(([name = "", id = ""]) => (names.includes(name) ? [[name, id]] : [])),
  );
}

export async function podmanRestart(): Promise<Survey["podmanRestart"]> {
  const [unit] = await readUnits(["podman-restart.service"]);
  const args = ["ps", "--all", "--filter", "restart-policy=always", "--format", "{{.Names}}"];
  const names = linesOf(await query("podman", args, NOT_INSTALLED));
  return {
    isEnabled: unit?.UnitFileState === "enabled",
    containers: names.slice(0, SURVEY_ITEMS_MAX),
  };
}
