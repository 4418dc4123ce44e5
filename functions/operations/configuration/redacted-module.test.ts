import { expect, test } from "vitest";
import { privatePaths } from "#model/diagnostics/module-secrets.ts";
import { parseUserConfig } from "#model/module/parse-user-config.ts";
import { loadModule } from "#model/module-file/load-module.ts";
import { CONFIGURATION_PATH, type ModuleFile } from "#model/module-file/module-files.ts";
import { applyValues, textOf } from "#model/module-file/module-parameters.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { redactedPaths } from "#model/module-file/redacted-paths.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { templates } from "../drafts/drafts.ts";
import { redactedModule } from "./redacted-module.ts";

const file = (path: string, text: string | Buffer): ModuleFile => ({
  path,
  mode: 0o644,
  bytes: Buffer.from(text),
});
const XML = file(
  CONFIGURATION_PATH,
  '<safe><service mode="mirror"><heart><heartbeat name="default"/></heart></service></safe>',
);
const contents = (files: readonly ModuleFile[]): string =>
  files.map(({ bytes }) => Buffer.from(bytes).toString().replaceAll("\0", "")).join();

async function installed(
  name: string,
  values: Record<string, string> = {},
): Promise<readonly ModuleFile[]> {
  const archive = await writeModuleArchive(templates.files(unwrap(templates.find(name))));
  const sources = { moduleId: "shop", useSamples: true, given: new Map(Object.entries(values)) };
  return unwrap(await readModuleArchive(unwrap(await applyValues(archive, sources))));
}

test.each([
  file("conf/tls.key", "hunter2"),
  file("conf/tls.key.bak", "hunter2"),
  file("conf/secrets/db", "hunter2"),
  file("conf/db.password", "hunter2"),
  file("conf/.erlang.cookie", "hunter2"),
  { ...file("conf/password.txt", "hunter2"), mode: 0o755 } as const,
  file("conf/store.bin", "\0hunter2"),
  file("conf/vpn.conf", "-----BEGIN OpenVPN Static key V1-----\nhunter2\n"),
  file("conf/latin.ini", Buffer.from("# é\npassword=hunter2", "latin1")),
  file("conf/wide.ini", Buffer.from("\ufeffpassword=hunter2", "utf16le")),
  file("conf/phrase.ini", "password = my hunter2 phrase\r\n"),
  file("conf/block.yml", "db:\n  password: |\n    hunter2\n  port: 1\n"),
  file("conf/pod.yml", "- name: DB_PASSWORD\n  value: hunter2\n"),
  file("conf/msmtprc", "password hunter2\n"),
  file("conf/wg0.conf", "PresharedKey = hunter2\n"),
  file("conf/auth.json", '{"auths":{"registry":{"auth":"hunter2"}}}'),
  file("conf/wp-config.php", "define( 'DB_PASSWORD', 'hunter2' );"),
  file("bin/start_prim", 'podman run -e "DB_PASSWORD=my hunter2" app'),
])("$path is redacted, and no release installs the result", async (secret) => {
  const files = await redactedModule([XML, secret]);
  expect(contents(files)).not.toContain("hunter2");
  // Earlier releases only parse the configuration.
  expect(parseUserConfig(textOf(files, CONFIGURATION_PATH), { file: "" }).ok).toBe(false);
  const copied = await loadModule(await writeModuleArchive([XML, ...files.slice(1)]));
  expect(JSON.stringify(copied)).toContain(`instead of its secrets, in ${secret.path}`);
});

test.each([
  "-e DB_PASSWORD=hunter2",
  '-e "DB_PASSWORD=a&b hunter2"',
  "--env='LOGIN=my hunter2'",
  "-e NEO4J_AUTH=neo4j/hunter2",
  "-e ANY_NAME=hunter2",
  "--creds ann:hunter2",
])("the container options %s are redacted, and other values stay", async (options) => {
  const text = contents(await redactedModule(await installed("podman", { options, image: "box" })));
  expect(text).not.toContain("hunter2");
  expect(text).toContain('<macro name="image" value="box"/>');
});

test("no template is redacted for its own text, or for a secret parameter", async () => {
  for (const { name } of templates.list()) {
    const files = await installed(name, name === "postgresql" ? { certificate: "postgres" } : {});
    expect.soft(redactedPaths(await redactedModule(files)), name).toEqual([]);
  }
});

test("files beyond the search limit are withheld", async () => {
  const large = Array.from({ length: 9 }, (_, index) =>
    file(`conf/${index}`, "some line\n".repeat(12_000)),
  );
  expect(redactedPaths(await redactedModule(large))).toEqual(["conf/8"]);
});

test("a merely likely secret stays readable for the application", () => {
  expect(privatePaths([XML, file("conf/keys/a", "b"), file("conf/env", "AUTH=trust")])).toEqual([]);
});
