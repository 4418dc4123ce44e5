import { Buffer } from "node:buffer";
import { expect, test } from "vitest";
import { formatValues, parseValues } from "../module/parameters/values.ts";
import { ok } from "../shared/result.ts";
import { formatModuleError, loadModule } from "./load-module.ts";
import { CONFIGURATION_PATH } from "./module-files.ts";
import { applyValues } from "./module-parameters.ts";
import { writeModuleArchive } from "./write-module-archive.ts";

const SOURCE = `<safe>
<parameter name="region"
  choices="eu,us"/>
<parameter name="data" type="directory" default="/srv/%module%/%region%"/>
<parameter name="ports" type="port" list="yes" default=""/>
<parameter name="debug" type="switch" default="off"/>
<parameter name="note" default="café"/>
<service mode="light"><user>
<var name="DATA" value="%data%"/><var each='note' name="NOTE" value='%note%'/>
<var each="ports" name="P%ports%"
  value="%ports%"/>
<var if="debug"
  name="DEBUG" value="1"/>
</user></service></safe>`;

/** The scripts' variables, or the error. */
async function variables(
  given: Record<string, string>,
  source: string | Buffer = SOURCE,
): Promise<string> {
  const archive = await writeModuleArchive([
    { path: CONFIGURATION_PATH, mode: 0o644, bytes: Buffer.from(source) },
  ]);
  const applied = await applyValues(archive, {
    moduleId: "shop",
    given: new Map(Object.entries({ region: "eu", ...given })),
  });
  if (!applied.ok) return applied.error;
  const loaded = await loadModule(applied.value, { isOnNode: true });
  if (!loaded.ok) return formatModuleError(loaded.error);
  return (
    loaded.value.config.user?.vars.map(({ name, value }) => `${name}=${value}`).join(" ") ?? ""
  );
}

test.each<[Record<string, string>, string]>([
  [{}, "DATA=/srv/shop/eu NOTE=café"],
  [
    { data: "/srv/a/", ports: "80, 443,", debug: "on" },
    "DATA=/srv/a NOTE=café P80=80 P443=443 DEBUG=1",
  ],
  [{ note: `'"/><a>&$& 5%` }, `DATA=/srv/shop/eu NOTE='"/><a>&$& 5%`],
  [{ region: "asia" }, 'parameter region: "asia" is not one of eu, us'],
  [{ ports: "80,http" }, 'parameter ports: "http" is not an integer from 1 to 65535'],
  [{ data: "" }, "parameter data: the value cannot be empty"],
  [{ note: "%HOME%" }, "parameter note: %HOME% is not an earlier parameter"],
])("values %j give %s", async (given, expected) => {
  expect(await variables(given)).toBe(expected);
});

test.each([
  ["off", true],
  ["on", false],
])("with a switch that is %s, unless keeps the element: %s", async (debug, isKept) => {
  const found = await variables({ debug }, SOURCE.replace("if=", "unless="));
  expect(found.includes("DEBUG=1")).toBe(isKept);
});

test.each([
  ['type="port"', 'type="prot"', /xml:5:.*"port"/],
  ['name="note"', 'name="data"', /xml:7:.*defined twice/],
  ['if="debug"', 'if="debgu"', /xml:12:.*"debug"/],
  ["</user>", "<wrong/></user>", /xml:14:.*"wrong"/],
  ["</user>", `${'<a each="ports">'.repeat(40)}${"</a>".repeat(40)}</user>`, /more than 1048576/],
])("mistake %# is reported at its line in the source", async (from, to, expected) => {
  expect(await variables({ ports: "1,2,3" }, SOURCE.replace(from, to))).toMatch(expected);
});

test("the source's encoding and line ends do not matter", async () => {
  for (const bytes of [
    Buffer.from(`<?xml version="1.0" encoding="ISO-8859-1"?>${SOURCE}`, "latin1"),
    Buffer.from(`\ufeff${SOURCE.replaceAll("\n", "\r\n")}`, "utf16le"),
  ]) {
    expect(await variables({}, bytes)).toBe("DATA=/srv/shop/eu NOTE=café");
  }
});

test("values files allow comments and quotes, and survive a round trip", () => {
  const values = new Map([
    ["a", "1"],
    ["b", ' x" # y'],
    ["c", ""],
  ]);
  expect(parseValues(`# acme\r\na = 1 # one\r\n\r\nexport b=' x" # y'\r\nc=`, "f")).toEqual(
    ok(values),
  );
  expect(parseValues(formatValues(values), "f")).toEqual(ok(values));
  expect(parseValues("a=1\na=2", "f")).toMatchObject({ error: "f:2: a is set twice" });
});
