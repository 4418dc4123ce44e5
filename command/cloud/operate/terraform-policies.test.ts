import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { shippedTerraform } from "../project-files.ts";
import type { Project } from "./project.ts";
import { policyOverrides, writePolicyOverrides } from "./terraform-policies.ts";

const vm = (...lines: string[]): string =>
  `resource "cloud_vm" "node" {\n${lines.map((line) => `  ${line}\n`).join("")}}\n`;
const ignoring = (list: string): string => `lifecycle {\n    ignore_changes = ${list}\n  }`;
const SHIPPED = vm("metadata = {}", ignoring("[metadata,\n tags, disk[0].key,\n]"));
const overriding = (list: string): string => vm(`lifecycle { ignore_changes = [${list}] }`);

test.each([
  ["has no list", vm("metadata = {}"), overriding("metadata, tags, disk[0].key")],
  [
    "has its own list and CRLF",
    vm(ignoring('[size, metadata["ssh-keys"]]')).replaceAll("\n", "\r\n"),
    overriding('size, metadata["ssh-keys"], metadata, tags, disk[0].key'),
  ],
  ["sets tags itself", vm("tags = {}"), overriding("metadata, disk[0].key")],
  ["ignores all changes", vm(ignoring("all")), ""],
  ["was renamed", vm().replace("node", "mine"), ""],
])("the override for a resource that %s", (_, own, expected) => {
  expect(policyOverrides(SHIPPED, own)).toBe(expected);
});

test.each(["azure", "gcp"] as const)("each list of the %s module can be read", (cloud) => {
  const shipped = Object.values(shippedTerraform(cloud)).join("");
  const count = (text: string) => text.match(/ignore_changes +=/g)?.length;
  expect(count(policyOverrides(shipped, shipped.replaceAll("ignore_changes", "other")))).toBe(
    count(shipped),
  );
  expect(policyOverrides(shipped, shipped)).toBe("");
});

/** The override files in a module of this release after `edit`, and beside the user's `files`. */
function overrideFiles(
  cloud: "azure" | "gcp",
  edit: (text: string) => string,
  files: Record<string, string> = {},
): string[] {
  const directory = mkdtempSync(join(tmpdir(), "policies-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [path, text] of Object.entries({ ...shippedTerraform(cloud), ...files })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), edit(text));
  }
  writePolicyOverrides({ directory, choices: { cloud } } as Project);
  return readdirSync(directory, { recursive: true, encoding: "utf8" }).filter((name) =>
    name.endsWith("_override.tf"),
  );
}

test("the user's own override file stays", () => {
  expect(overrideFiles("gcp", String, { "policies_override.tf": "" })).toHaveLength(1);
});

test.each([
  ["azure", "identity, "],
  ["gcp", "metadata, tags, "],
] as const)(
  "an attribute that the user has removed from a list on %s stays managed",
  (cloud, item) => {
    const edit = (text: string): string => text.replace(item, "");
    expect(overrideFiles(cloud, edit)).toEqual([]);
    const asOlderRelease = (text: string): string => edit(text).replace(/^#.*\n/gm, "");
    expect(overrideFiles(cloud, asOlderRelease)).toHaveLength(1);
  },
);
