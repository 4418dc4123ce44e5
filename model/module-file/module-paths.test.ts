import { expect, test } from "vitest";
import { unwrap } from "../testing/unwrap.ts";
import { CONFIGURATION_PATH } from "./module-files.ts";
import { textOf, VALUES_PATH, withText } from "./module-parameters.ts";
import { withPathPlan, withPaths, withSyncMode } from "./module-paths.ts";

const module = (user: string, parameter = "") =>
  withText(
    [],
    CONFIGURATION_PATH,
    `<safe>${parameter}<service mode="mirror"><rfs><replicated dir="/srv/a"/></rfs>${user}</service></safe>`,
  );
const xmlAfter = (user: string, action: "add" | "ignore"): string =>
  textOf(unwrap(withPaths(module(user), "app", action, ["/srv/b&c"])).files, CONFIGURATION_PATH);

test("a list parameter is extended, and the XML stays as it is", () => {
  const parameter = '<parameter name="directories" type="directory" list="yes"/>';
  const files = withText(module("", parameter), VALUES_PATH, "directories=/srv/a");
  const values = new Map([["directories", "/srv/a,/srv/b"]]);
  expect(unwrap(withPaths(files, "app", "add", ["/srv/b", "/srv/a"]))).toEqual({ files, values });
});

test("a module without the parameter gets another <replicated>", () => {
  expect(xmlAfter("", "add")).toContain('"/srv/a"/>\n<replicated dir="/srv/b&amp;c"/></rfs>');
});

test.each([
  ["<user/>", ""],
  ["<user></user>", ""],
  ['<user><var name="A" value="1"/></user>', ""],
  ['<user><var name="IGNORED_PATHS" value="/x"/></user>', "/x,"],
])("%s gets the ignored path", (user, earlier) => {
  expect(xmlAfter(user, "ignore")).toContain(
    `<var name="IGNORED_PATHS" value="${earlier}/srv/b&amp;c"/></user></service>`,
  );
});

test("a module without the parameters records a mounted file in its XML", () => {
  const plan = { added: ["/srv/b"], mounted: ["/srv/a", "/srv/b"] };
  const { files } = unwrap(withPathPlan(module("<user/>"), "app", plan));
  expect(textOf(files, CONFIGURATION_PATH)).toContain(
    '"/srv/b"/></rfs><user><var name="MOUNTED_FILES" value="/srv/a,/srv/b"/></user>',
  );
});

test("ignoring a path does not enable a module's scripts", () => {
  expect(withPaths(module(""), "app", "ignore", ["/x"])).toMatchObject({ ok: false });
});

const source = (tag: string) =>
  withText(
    [],
    CONFIGURATION_PATH,
    `<safe><parameter name="mode" type="name"/><service mode="mirror">${tag}</rfs></service></safe>`,
  );

test("the mode that a parameter has by default sets no value, which would make a new version", () => {
  const files = module("", '<parameter name="mode" type="name" default="write"/>');
  const xml = textOf(files, CONFIGURATION_PATH).replace("<rfs>", '<rfs sync="%mode%">');
  const unset = withText(files, CONFIGURATION_PATH, xml);
  expect(unwrap(withSyncMode(unset, "write")).values).toEqual(new Map());
  const set = withText(unset, VALUES_PATH, "mode=disk\n");
  expect(unwrap(withSyncMode(set, "write")).values).toEqual(new Map([["mode", "write"]]));
});

test("the mode disk does not turn on a writeback cache that has had no effect", () => {
  expect(withSyncMode(source('<rfs writeback="on">'), "disk")).toEqual({
    ok: false,
    error: expect.stringContaining("writeback"),
  });
  expect(withSyncMode(source('<rfs sync="disk" writeback="on">'), "disk").ok).toBe(true);
  expect(withSyncMode(source('<rfs sync="disk" writeback="on">'), "write").ok).toBe(true);
});

test.each([
  ["<rfs>", '<rfs sync="disk">', []],
  ["<rfs async='none' sync = 'fsync'>", `<rfs async='none' sync="disk">`, []],
  ['<rfs sync = "%mode%">', '<rfs sync = "%mode%">', [["mode", "disk"]]],
  ['<rfs sync="%MACRO%">', '<rfs sync="disk">', []],
  ['<!-- <rfs sync="%mode%"> --><rfs>', '<!-- <rfs sync="%mode%"> --><rfs sync="disk">', []],
  ['<rfs if="a"/><rfs unless="a">', '<rfs sync="disk" if="a"/><rfs sync="disk" unless="a">', []],
])("%s gets another mode", (before, after, values) => {
  expect(unwrap(withSyncMode(source(before), "disk"))).toEqual({
    files: source(after),
    values: new Map(values as [string, string][]),
  });
});
