import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { moduleSecrets, whyWithheld } from "#model/diagnostics/module-secrets.ts";
import { loadModule } from "#model/module-file/load-module.ts";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import { TestNode } from "../../functions/testing/test-node.ts";
import { report } from "../../functions/testing/test-report.ts";
import { scriptEnvironment } from "../../node-agent/modules/scripts/script-environment.ts";
import { Api } from "../shared/api.ts";
import { runCli } from "../testing/run-cli.ts";
import { unpack } from "./module-authoring.ts";
import { listTemplates } from "./module-templates.ts";

const { signal } = new AbortController();
const server = await serverForFile();

/** Runs `mirrorfarm module LINE`, where ~ is a scratch folder, and returns all output. */
async function cli(line: string, status = 0, ...words: string[]): Promise<string> {
  const args = line.split(" ").map((word) => word.replace("~", server.folder));
  const result = await runCli(["module", ...args, ...words], server.environment);
  expect(result.status, result.all).toBe(status);
  return result.all.replaceAll(server.folder, "~");
}

test.each(listTemplates())(
  "the $name template is valid without warnings",
  async ({ name, untested }) => {
    const output = await cli(`create app --template ${name} --output ~/${name}`);
    expect(output.includes("untested")).toBe(untested !== null);
    if (["windows-farm", "iis"].includes(name)) {
      expect(await cli(`validate ~/${name}`)).toMatch(/^~\S+ is valid; the module needs Windows/);
      return;
    }
    for (const vip of ["", "10.0.0.50"]) {
      expect(await cli(`validate ~/${name} --set vip=${vip}`)).toBe(`~/${name} is valid`);
    }
  },
);

test("one package is installed with different values, which upgrades keep", async () => {
  await cli("create shop --template mirror --set services=shop --output ~/shop");
  await cli("package ~/shop --output ~/shop.safe");
  expect(await cli("install ~/shop.safe", 1)).toContain("add --set directories=");
  for (const name of ["acme", "globex"]) {
    await cli(`install ~/shop.safe --name ${name} --set directories=/srv/${name}`);
  }
  expect(await cli("diff acme ~/shop --exit-code")).toBe("no differences");
  appendFileSync(join(server.folder, "shop/bin/start_prim"), "# new\n");
  await cli("package ~/shop --output ~/shop.safe");
  expect(await cli("diff acme ~/shop.safe --exit-code", 10)).toMatch(
    /^--- a\/bin\/start_prim.*\+# new$/s,
  );
  await cli("install ~/shop.safe --name acme");
  // The console uploads the file as it is.
  const api = new Api({ url: server.served.apiUrl, secret: server.secret, cluster: null }, signal);
  await api.upload("globex", readFileSync(join(server.folder, "shop.safe")), {});
  for (const name of ["acme", "globex"]) {
    expect(await cli(`show ${name}`)).toMatch(new RegExp(`version 2.*/srv/${name}`, "s"));
  }
  await cli("export acme --output ~/copy");
  expect(await cli("show ~/copy")).toContain("/srv/acme");
  expect(await cli("diff acme ~/copy")).toBe("no differences");
  expect(await cli("export globex --output ~/copy", 1)).toContain("already exists");
});

test("create updates a module's values, but refuses to change its template", async () => {
  await cli("create db --template postgresql --set vip=10.0.0.50");
  await cli("create db --template postgresql --set version=16");
  expect(await cli("diff db --from 1")).toContain('+version="16"\n vip="10.0.0.50"');
  expect(await cli("create db --template redis", 8)).toContain("module db exists");
  expect(await cli("create db --template postgres", 3)).toContain('"postgresql"');
  expect(await cli("create db --template postgresql --set VIP=10.0.0.5", 1)).toContain('"vip"');
});

test("a folder with editor and OS files gives the same module as its package", async () => {
  await cli("create web --template nginx --output ~/web");
  appendFileSync(join(server.folder, "web/conf/.env"), "A=1");
  await cli("package ~/web --output ~/web/Café-1.2.Safe");
  for (const path of [".DS_Store", "bin/start_prim~"])
    appendFileSync(join(server.folder, "web", path), "x");
  expect(await cli("install ~/web/")).toContain("web version 1");
  expect(await cli("install ~/web/Café-1.2.Safe")).toContain("Cafe-1-2 version 1");
  expect(await cli("diff Cafe-1-2 ~/web")).toBe("no differences");
  expect(await cli("show web")).toContain("conf/.env");
});

describe("a secret parameter", () => {
  const SECRET = ` Tr%ub%4dor %module% "a" #'b' <&amp;> $& \\n\r\n\tOrchard é😀\n`;
  const USER = '<user><var name="LOGIN" value="app:%word%"/></user>';
  const MODULES = "/v1/clusters/prod/modules";
  let node: TestNode;
  beforeAll(async () => {
    node = await TestNode.enrolled(server, "node1");
    write("vault");
  });

  function write(name: string, attributes = 'type="secret"', elements = USER): void {
    const xml = `<safe><parameter name="word" ${attributes}/><service mode="light">${elements}</service></safe>`;
    mkdirSync(join(server.folder, name, "conf"), { recursive: true });
    writeFileSync(join(server.folder, name, "conf/userconfig.xml"), xml);
  }
  const install = (name: string, value = SECRET, status = 0): Promise<string> =>
    cli(`install ~/vault --name ${name} --set`, status, `word=${value}`);
  const archiveOnNode = async (name: string): Promise<Uint8Array> =>
    (await node.call("GET", `/v1/nodes/self/modules/${name}/archive`)).bytes;

  async function seenByScript(name: string): Promise<string> {
    const loaded = await loadModule(await archiveOnNode(name), { isOnNode: true });
    const vars = (loaded.ok && loaded.value.config.user?.vars) || [];
    const directories = { product: "", state: "", commands: "", bin: "", conf: "", userVar: "" };
    const env = scriptEnvironment(name, "node1", directories, vars);
    return execFileSync("/bin/sh", ["-c", 'printf %s "$LOGIN"'], { env }).toString();
  }

  test("reaches scripts unchanged, and every kind of update keeps it", async () => {
    await install("kept");
    expect(await seenByScript("kept")).toBe(`app:${SECRET}`);
    const first = await archiveOnNode("kept");
    await cli("export kept --output ~/kept");
    await cli("package ~/vault --set word=packaged --output ~/packaged.safe");
    for (const source of ["~/vault", "~/kept", "~/packaged.safe"]) {
      expect(await cli(`diff kept ${source}`)).toBe("no differences");
      await cli(`install ${source} --name kept`);
      expect(await archiveOnNode("kept")).toEqual(first);
    }
    await server.admin("POST", `${MODULES}/kept/versions`, {
      base: { version: 1 },
      values: { word: "a\nb" },
    });
    expect(await seenByScript("kept")).toBe("app:a\nb");
    await server.admin("POST", `${MODULES}/kept/versions`, { base: { version: 1 } });
    expect(await archiveOnNode("kept")).toEqual(first);
    expect(await cli("install ~/kept --name elsewhere", 1)).toContain("add --set word=SECRET");
    await cli("install ~/packaged.safe");
    expect(await seenByScript("packaged")).toBe("app:packaged");
  });

  test("is masked in all output, but a change appears in the diff", async () => {
    const shown = [
      await install("hidden"),
      await install("hidden", "Orchard2"),
      await cli("show hidden"),
    ];
    expect(await cli("diff hidden --from 1")).toMatch(
      /^-word="\[secret \w{8}\]"\n\+word="\[secret \w{8}\]"$/m,
    );
    shown.push(await cli("diff hidden --exit-code --set word=Orchard3", 10));
    write("local");
    writeFileSync(join(server.folder, "local/conf/parameters.env"), "word=Orchard4");
    shown.push(await cli("show ~/local"));
    const draft = { base: { version: 1 }, values: { word: "Orchard5" } };
    for (const response of [
      await server.admin("POST", `${MODULES}/hidden/validation`, draft),
      await server.admin("GET", `${MODULES}/hidden/source`),
      await server.admin("GET", "/v1/clusters/prod"),
      await server.admin("GET", "/v1/audit"),
    ]) {
      expect(response.status).toBe(200);
      shown.push(response.text);
    }
    const onNode = await unpack(await archiveOnNode("hidden"));
    expect(moduleSecrets(onNode)).toContain("Orchard2");
    const files = onNode.filter((file) => whyWithheld(file) === null);
    for (const path of ["configuration", "archive?version=1"]) {
      files.push(...(await unpack((await server.admin("GET", `${MODULES}/hidden/${path}`)).bytes)));
    }
    expect([...shown, ...files.map(({ bytes }) => Buffer.from(bytes))].join()).not.toContain(
      "Orchard",
    );
  });

  test("gives different archives for the same value, so a guess cannot be compared", async () => {
    await install("one");
    await install("two");
    expect(await archiveOnNode("one")).not.toEqual(await archiveOnNode("two"));
  });

  test.each([
    ['type="text"', USER, "no longer a secret"],
    ['type="secret" default="x"', USER, "a secret cannot have"],
    [
      'type="secret"',
      `${USER}<check><command ident="c" when="both" exec="/bin/true" arg="%word%"/></check>`,
      "only in the value of a <var>",
    ],
  ])("is not exposed by a new declaration (%#)", async (attributes, elements, expected) => {
    await install("changed");
    write("changed", attributes, elements);
    expect(await cli("install ~/changed", 1)).toContain(expected);
  });

  test("must fit an environment variable", async () => {
    expect(await install("unfit", "é".repeat(4097), 1)).toContain("at most 8192 bytes");
    expect(await install("unfit", "a\0b", 1)).toContain("without NUL");
  });

  test("is refused while a node runs 0.5.0", async () => {
    const run = (agentVersion: string) =>
      node.call("POST", "/v1/nodes/self/report", { ...report("STOP"), agentVersion });
    await run("0.5.0");
    expect(await install("early", SECRET, 8)).toContain("node1 runs Mirrorfarm 0.5.0");
    await run("0.6.0");
    await install("early");
  });
});
