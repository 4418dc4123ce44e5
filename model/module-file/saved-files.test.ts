import { expect, test } from "vitest";
import { loadModule } from "./load-module.ts";
import { rawZip } from "./testing/raw-zip.ts";

const XML = `<safe><service mode="light" boot="on"><user><var name="A" value="Café €"/></user></service></safe>`;
const SCRIPT = "#!/bin/sh\necho café\n";
const declared = (encoding: string) => `<?xml version="1.0" encoding="${encoding}"?>${XML}`;
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le");

type Variant = {
  xml?: string | Buffer;
  script?: string | Buffer;
  mode?: number;
  rename?: (path: string) => string;
  extra?: string[];
  comment?: string;
};

async function load(variant: Variant = {}) {
  const { xml = XML, script = SCRIPT, mode = 0o100755, extra = [], comment = "" } = variant;
  const { rename = (path) => path } = variant;
  const zip = rawZip(
    [
      { name: rename("conf/userconfig.xml"), data: Buffer.from(xml) },
      { name: rename("bin/start_both"), data: Buffer.from(script), mode },
      ...extra.map((name) => ({ name, mode: name.endsWith("/") ? 0o042755 : 0o100644 })),
    ],
    { comment: Buffer.from(comment) },
  );
  const loaded = await loadModule(zip, { isOnNode: true });
  if (!loaded.ok) throw new Error(JSON.stringify(loaded.error));
  const { config, files, warnings } = loaded.value;
  return {
    config,
    files: files.filter(({ path }) => !path.endsWith(".xml")),
    warnings: warnings.map(({ message }) => message),
  };
}

test.each<[string, Variant]>([
  [
    "Finder",
    { rename: (path) => `My App/${path}`, extra: ["__MACOSX/._My App", "My App/.DS_Store"] },
  ],
  ["Windows", { rename: (path) => path.replace("/", "\\"), extra: ["bin\\Thumbs.db"] }],
  ["tar", { rename: (path) => `./${path}`, extra: ["./", "./bin/"] }],
  ["git", { extra: [".git/hooks/post-checkout", ".gitignore"], comment: "0123456789abcdef" }],
  ["editors", { extra: ["bin/start_both~", "bin/.start_both.swp", "bin/#start_both#"] }],
  ["Windows-1252", { xml: Buffer.from(declared("windows-1252").replace("€", "\x80"), "latin1") }],
  ["UTF-16", { xml: utf16(declared("UTF-16")), script: utf16(SCRIPT) }],
  ["big-endian UTF-16", { xml: utf16(XML).swap16() }],
  ["UTF-16 without a byte order mark", { xml: Buffer.from(XML, "utf16le") }],
  ["UTF-8 declared as UTF-16", { xml: declared("utf-16") }],
  ["UTF-8 declared as ISO-8859-1", { xml: declared("ISO-8859-1") }],
  ["Notepad", { xml: `\ufeff${XML}`, script: `\ufeff${SCRIPT.replaceAll("\n", "\r\n")}` }],
  ["a lost x bit", { mode: 0o100644 }],
  ["capitals", { xml: XML.replace('"light" boot="on"', '"Light" boot="ON"') }],
  ["yes for on", { xml: XML.replace('"on"', '"Yes"') }],
])("a module saved with %s reads like the clean one", async (_name, variant) => {
  expect(await load(variant)).toEqual(await load());
});

test("ordinary file names are kept", async () => {
  const { files } = await load({ extra: ["Read me (1).txt", "conf/.env", "conf/re\u0301glages"] });
  const paths = files.map(({ path }) => path);
  expect(paths).toEqual(["Read me (1).txt", "bin/start_both", "conf/.env", "conf/réglages"]);
});

test("a deliberate CRLF in a script is kept", async () => {
  const script = "#!/bin/sh\ncat <<E\nGET /\r\nE\n";
  expect((await load({ script })).files[0]?.bytes.toString()).toBe(script);
});

test.each(["log-%Y%m%d", "%Y-%m-%dT%H", "caf%C3%A9", "pa%ss%word"])(
  "the value %s is not treated as a macro",
  async (value) => {
    const { config } = await load({ xml: XML.replace("Café €", value) });
    expect(config.user?.vars).toEqual([{ name: "A", value }]);
  },
);

test.each<[string, Variant]>([
  ["bin/start_both.sh will not run", { rename: (path) => path.replace("both", "both.sh") }],
  ["add <user/>", { xml: '<safe><service mode="light"/></safe>' }],
  [
    "bin/absent",
    {
      xml: XML.replace(
        "<user>",
        '<check><custom ident="c" when="both" exec="absent"/></check><user>',
      ),
    },
  ],
])("warns: %s", async (text, variant) => {
  expect((await load(variant)).warnings.join()).toContain(text);
});
