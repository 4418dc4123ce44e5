/** Drafts through the API of a real control plane. */

import { expect, test } from "vitest";
import * as z from "zod/mini";
import { ModuleUploadAnswer, PieceAnswer } from "#model/contract/cluster/configuration.ts";
import {
  DraftValidation,
  type ModuleDraft,
  ModuleSource,
  ModuleTemplates,
  StoredVersions,
} from "#model/contract/cluster/drafts.ts";
import { CONFIGURATION_PATH } from "#model/module-file/module-files.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { call } from "../../testing/test-server.ts";

const server = await serverForFile();

const path = (moduleId: string, rest: string) => `/v1/clusters/prod/modules/${moduleId}/${rest}`;
const validate = async (moduleId: string, draft: ModuleDraft) =>
  DraftValidation.parse((await server.admin("POST", path(moduleId, "validation"), draft)).json);
const install = (moduleId: string, draft: ModuleDraft) =>
  server.admin("POST", path(moduleId, "versions"), draft);
const source = async (moduleId: string, query = "") =>
  ModuleSource.parse((await server.admin("GET", path(moduleId, `source${query}`))).json);

async function upload(bytes: Uint8Array): Promise<ModuleDraft["base"]> {
  const response = await call("POST", `${server.served.apiUrl}/v1/clusters/prod/pieces`, {
    headers: {
      authorization: `Bearer ${server.secret}`,
      "content-type": "application/octet-stream",
    },
    body: bytes,
  });
  return { pieces: [PieceAnswer.parse(response.json).sha256] };
}

test("every template is valid except for its missing required values", async () => {
  const { templates } = ModuleTemplates.parse((await server.admin("GET", "/v1/templates")).json);
  expect(templates.map(({ name }) => name)).toContain("postgresql");
  for (const { name, parameters } of templates) {
    const { problems } = await validate("trial", { base: { template: name } });
    expect(problems.filter(({ severity }) => severity === "error")).toEqual(
      parameters
        .filter((parameter) => parameter.default === null)
        .map(({ name }) => ({
          severity: "error",
          parameter: name,
          message: "a value is required",
        })),
    );
  }
  expect((await server.admin("GET", path("trial", "versions"))).status).toBe(404);
});

test("a template is installed, edited and guarded against a concurrent edit", async () => {
  const first = { base: { template: "postgresql" }, values: { vip: "10.0.0.50", port: "5433" } };
  expect((await validate("db", first)).changes).toContain("added: virtual IP 10.0.0.50");
  expect((await install("db", { ...first, seenVersion: 0 })).status).toBe(201);
  const before = await source("db");
  expect(before.values).toEqual({
    ...first.values,
    probe_switchover: "on",
    watch: "alert",
    rehearsal: "on",
    recovery_target: "10s",
  });
  const xml = before.files[0]?.text ?? "";
  expect(xml).toContain('<parameter name="vip"');

  const base = { version: 1 };
  const broken = { base, files: { [CONFIGURATION_PATH]: xml.replace('boot="auto"', 'boot="x"') } };
  const line = xml.split("\n").findIndex((text) => text.includes("<service ")) + 1;
  expect((await validate("db", broken)).problems).toMatchObject([
    { severity: "error", location: { file: CONFIGURATION_PATH, line, column: 32 } },
  ]);
  expect((await install("db", broken)).json).toMatchObject({
    code: "badModule",
    message: expect.stringContaining(`userconfig.xml:${line}:32: `),
  });

  const second = {
    base,
    files: { "bin/transition": "#!/bin/sh\n", "bin/deconfig": null },
    values: { vip: null },
    seenVersion: 1,
  };
  expect((await validate("db", second)).changes).toEqual(["removed: virtual IP 10.0.0.50"]);
  expect(ModuleUploadAnswer.parse((await install("db", second)).json).module.version).toBe(2);
  expect((await install("db", second)).json).toMatchObject({ code: "stale" });
  const after = await source("db");
  expect(after.values).toEqual({
    port: "5433",
    probe_switchover: "on",
    watch: "alert",
    rehearsal: "on",
    recovery_target: "10s",
  });
  expect(after.files.map(({ path }) => path)).toContain("bin/transition");
  expect(after.files.map(({ path }) => path)).not.toContain("bin/deconfig");
  expect(await source("db", "?version=1")).toEqual(before);
  const listed = StoredVersions.parse((await server.admin("GET", path("db", "versions"))).json);
  expect(listed.versions.map(({ status }) => status)).toEqual(["active", "earlier"]);
});

test("an edit keeps binary files, and a new archive inherits the installed values", async () => {
  const xml = '<safe><parameter name="owner"/><service mode="light"/></safe>';
  const base = await upload(
    await writeModuleArchive([
      { path: CONFIGURATION_PATH, mode: 0o644, bytes: Buffer.from(xml) },
      { path: "bin/tool", mode: 0o755, bytes: Buffer.from([0x7f, 0, 0xff]) },
    ]),
  );
  await install("app", { base, values: { owner: 'a "b" # c' } });
  const before = await source("app");
  expect(before.files[1]).toMatchObject({ path: "bin/tool", text: null });
  expect((await validate("app", { base })).source.values).toEqual({ owner: 'a "b" # c' });
  const files = { [CONFIGURATION_PATH]: '<safe><service mode="light"/></safe>' };
  expect((await install("app", { base, files, values: { owner: "a" } })).status).toBe(422);
  expect((await install("app", { base: { version: 1 }, files })).status).toBe(201);
  expect(await source("app")).toMatchObject({ files: [{}, before.files[1]], values: {} });
});

test.each<[Partial<ModuleDraft>, string]>([
  [{ base: { template: "postgres" } }, 'did you mean "postgresql"'],
  [{ base: { version: 7 } }, "no version 7"],
  [{ files: { "../x": "" } }, "leads out of the module"],
  [{ files: { BIN: "" } }, "only in case"],
  [{ files: { "conf/parameters.env": "" } }, "reserved name"],
  [{ files: { "conf/parameters.env/x": "" } }, "both file and directory"],
  [{ files: { [CONFIGURATION_PATH]: null } }, "is required"],
  [{ files: { [CONFIGURATION_PATH]: "<safe>" } }, "userconfig.xml:1:"],
  [{ values: { prot: "1" } }, "unknown parameter"],
  [{ values: { port: "99999" } }, "parameter port:"],
  [{ values: { port: "1\nvip=x" } }, "one line of text"],
  [{ nodes: ["node1"] }, "exactly two nodes"],
])("the draft %j is refused and stores nothing", async (change, expected) => {
  const response = await install("bad", { base: { template: "redis" }, ...change });
  expect(z.object({ message: z.string() }).parse(response.json).message).toContain(expected);
  expect((await server.admin("GET", path("bad", "versions"))).status).toBe(404);
});

test("a file that is not an archive is refused", async () => {
  const response = await install("bad", { base: await upload(Buffer.from("text")) });
  expect(response.json).toMatchObject({ code: "badModule" });
});

test.each(["\n", "\t", "\u2028"])(
  "%j in a non-secret value is rejected as a bad request",
  async (c) => {
    const response = await install("bad", {
      base: { template: "redis" },
      values: { port: `1${c}2` },
    });
    expect(response.json).toMatchObject({ code: "badRequest" });
  },
);

test("a template update does not turn on the switches that only a new module gets", async () => {
  const base = { template: "redis" };
  await install("cache", {
    base,
    values: { probe_switchover: null, replicate_config: null, watch: null, rehearsal: null },
  });
  await install("cache", { base, values: { port: "6380" } });
  expect((await source("cache")).values).toEqual({ port: "6380" });
});

test("a mirror template that was edited to have no hostname parameter gets no host name", async () => {
  const files = { [CONFIGURATION_PATH]: '<safe><service mode="light"/></safe>' };
  const base = { template: "mirror" };
  expect((await validate("edited", { base })).discovery).toBeDefined();
  expect((await validate("edited", { base, files })).discovery).toBeUndefined();
});

const APP = { services: "app", directories: "/srv/app" };

test.each<readonly [string, Record<string, string>, string]>([
  ["mirror", { ...APP, url: "health" }, "url"],
  ["mirror", { ...APP, vip: "0.0.0.0" }, "vip"],
  ["mirror", { ...APP, vip: "none" }, "vip"],
  ["mirror", { ...APP, directories: "/srv/app,/srv/app/logs" }, "directories"],
  ["mirror", { ...APP, files: "/srv/app/app.conf" }, "files"],
  ["mirror", { ...APP, directories: "/srv/*" }, "directories"],
  ["farm", { services: "app", ports: "80", url: "health" }, "url"],
  ...["postgresql", "mariadb", "redis", "sqlserver"].map(
    (template) => [template, { sync: "async" }, "sync"] as const,
  ),
  ["qemu", { data: "/srv/vm", sync: "async" }, "sync"],
])("%s with %j reports the parameter %s, and no line", async (template, values, parameter) => {
  const draft = { base: { template }, values };
  const { problems } = await validate("trial", draft);
  const message = expect.stringMatching(/^[^<%]+$/);
  expect(problems).toEqual([{ severity: "error", parameter, message }]);
  const { json } = await install("trial", draft);
  expect(json).toMatchObject({ fields: [{ field: `values.${parameter}` }] });
});

test("a clash with another module names the parameter", async () => {
  const base = { template: "mirror" };
  const taken = { ...APP, vip: "10.0.7.5", directories: "/srv/taken" };
  expect((await install("first", { base, values: taken })).status).toBe(201);
  for (const [name, value] of Object.entries({ vip: taken.vip, files: "/srv/taken/a.conf" })) {
    const { problems } = await validate("trial", { base, values: { ...APP, [name]: value } });
    expect(problems.map(({ parameter }) => parameter)).toEqual([name]);
  }
});

test("edited XML keeps the line, and blames a parameter only for its value", async () => {
  const draft = { base: { template: "mirror" }, values: { ...APP, url: "health" } };
  const { files } = (await validate("trial", draft)).source;
  const xml = files[0]?.text?.replace('<rfs sync="%sync%"', '<rfs sync="%sync%" bogus="1"') ?? "";
  const { problems } = await validate("trial", { ...draft, files: { [CONFIGURATION_PATH]: xml } });
  expect(problems.map(({ parameter, location }) => [parameter, location?.file])).toEqual([
    [undefined, CONFIGURATION_PATH],
    ["url", CONFIGURATION_PATH],
  ]);
});

test("a replication mode that 0.6.0 accepted in any case stays valid", async () => {
  const values = { sync: "Disk", data: "/srv/cased" };
  expect((await validate("trial", { base: { template: "redis" }, values })).problems).toEqual([]);
});

test("a harmless edit of any template's XML holds no secret", async () => {
  const { templates } = ModuleTemplates.parse((await server.admin("GET", "/v1/templates")).json);
  for (const { name } of templates) {
    const base = { template: name };
    const { files } = (await validate("trial", { base })).source;
    const xml = `${files.find(({ path }) => path === CONFIGURATION_PATH)?.text}\n`;
    const { secretEdits } = await validate("trial", { base, files: { [CONFIGURATION_PATH]: xml } });
    expect.soft(secretEdits, name).toEqual({ values: [], files: [] });
  }
});

test("the edits that hold a secret are named, also if the XML is malformed", async () => {
  const { secretEdits } = await validate("trial", {
    base: { template: "mirror" },
    values: { ...APP, url: "http://ann:hunter2@127.0.0.1/", undeclared: "anything" },
    files: { [CONFIGURATION_PATH]: "<safe", "bin/login": "login hunter2", "conf/tls.key": "x" },
  });
  expect(secretEdits).toEqual({
    values: ["url", "undeclared"],
    files: ["bin/login", "conf/tls.key"],
  });
});
