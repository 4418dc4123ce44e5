import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { editMainFile } from "./edit-settings.ts";
import { packProject, unpackProject } from "./project-copy.ts";

function folder(files: Record<string, string> = {}): string {
  const root = folderForTest("project-");
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

test("a project's copy has its edits and its state, but no secrets", () => {
  const source = folder({
    ".gitignore": "/secrets/\r\n*.tfvars\n*.tfstate*\n",
    "main.tf": "# größer",
    "modules/gcp/main.tf": "",
    "terraform.tfstate":
      '{"id":"kept","primary_access_key":"s","secondary_blob_connection_string":"s"}',
    "terraform.tfstate.backup": "s",
    "secrets/token": "s",
    "prod.tfvars": "s",
    "admin-password": "s",
    ".terraform/provider": "s",
  });
  const target = folder();
  unpackProject(packProject(source), target);
  const read = (path: string): string => readFileSync(join(target, path), "utf8");
  expect(globSync(["*", ".*"], { cwd: target }).sort()).toEqual([
    ".gitignore",
    "main.tf",
    "modules",
    "terraform.tfstate",
  ]);
  expect([read("main.tf"), read("modules/gcp/main.tf")]).toEqual(["# größer", ""]);
  expect(read("terraform.tfstate")).toContain("kept");
  expect(read("terraform.tfstate")).not.toContain('"s"');
});

test.each(["../outside", "a/../../outside"])("a copy with the path %s is refused", (path) => {
  const content = gzipSync(JSON.stringify({ [path]: "" })).toString("base64");
  expect(() => unpackProject(content, join(folder(), "project"))).toThrow();
});

/** The lines of the main files of release 0.3.0 that have a setting. */
const RELEASED = {
  aws: `  address: { kind: "loadBalancer", isInternetFacing: false },
  clients: ["10.42.0.0/20"].map((range) => Peer.ipv4(range)),
  instanceType: new InstanceType("old"),
  diskGb: 32,\n`,
  azure: `  clients         = ["10.42.0.0/20"]
  internet_facing = false
  vm_size         = "old"
  data_disk_gb    = 32\n`,
  gcp: `  clients         = ["10.42.0.0/20"]\r\n  machine_type    = "old"\r\n  data_disk_gb    = 32\r\n`,
};
const SETTINGS = {
  vmSize: "new",
  diskGb: 64,
  image: null,
  nodes: 2,
  clients: ["10.42.0.0/20", "10.1.0.0/16"],
  publicClients: [],
};

test.each(Object.entries(RELEASED))(
  "options change only their values in a 0.3.0 project on %s",
  (_, lines) => {
    const text = `# vm_size = "mine"\n${lines}`;
    expect(editMainFile("main", text, SETTINGS, {})).toBe(text);
    expect(editMainFile("main", text, SETTINGS, { vmSize: "", diskSize: "", clients: "" })).toBe(
      text.replace("old", "new").replace("32", "64").replace('/20"', '/20","10.1.0.0/16"'),
    );
  },
);

test.each([
  [RELEASED.azure.replace('"old"', "var.size"), SETTINGS, { vmSize: "" }],
  [RELEASED.azure.replace("32", "32 * 2"), SETTINGS, { diskSize: "" }],
  [RELEASED.azure + RELEASED.azure, SETTINGS, { diskSize: "" }],
  [RELEASED.azure, { ...SETTINGS, publicClients: ["203.0.113.7/32"] }, { clients: "" }],
  [RELEASED.azure, SETTINGS, { nodes: "3" }],
])(
  "an option without one plain value in a 0.3.0 project is refused (%#)",
  (text, settings, options) => {
    expect(() => editMainFile("main.tf", text, settings, options)).toThrow("main.tf has no value");
  },
);
