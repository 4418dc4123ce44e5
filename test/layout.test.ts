import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

const ROOT = join(import.meta.dirname, "..");

/** The other top-level folders that each one may import. All may import `model`. */
const MAY_IMPORT = {
  model: [],
  functions: [],
  console: [],
  "node-agent": [],
  command: ["node-agent", "functions", "demo"],
  demo: ["node-agent", "functions", "command", "console"],
  packaging: ["node-agent", "functions", "command", "console", "demo"],
  infra: ["node-agent", "functions", "command", "console", "demo", "packaging"],
};

/** From top to bottom. A layer imports only those below it. */
const LAYERS = {
  functions: ["hosts", "api", "operations", "access", "addresses", "witness", "state"],
  "node-agent": ["cli", "agent", "guard", "tasks", "modules", "cluster", "storage", "platform"],
};

/** Entry points of `command/` that installed nodes start by these paths. */
const RELEASED_ENTRIES = ["node-agent/cli/cli-main.ts", "node-agent/cli/safekit/safekit-main.ts"];

const sources = globSync(`{${Object.keys(MAY_IMPORT)}}/**/*.{ts,tsx}`, {
  cwd: ROOT,
  exclude: ["**/*.test.ts", "**/dist/**", ...RELEASED_ENTRIES],
}).map((from) => ({ from, text: readFileSync(join(ROOT, from), "utf8") }));
const imports = sources.flatMap(({ from, text }) =>
  [...text.matchAll(/(?:from |import[ (]\s*)"(\.[^"]+)"/g)].map(([, path = ""]) => ({
    from,
    to: join(dirname(from), path),
  })),
);
const productImports = imports.filter(({ from }) => !from.includes("/testing/"));

const between = (from: RegExp, to: RegExp) =>
  productImports.filter((edge) => from.test(edge.from) && to.test(edge.to));

test.each(Object.entries(MAY_IMPORT))("%s imports only model and %j", (folder, allowed) => {
  const own = imports.filter(({ from }) => from.startsWith(`${folder}/`));
  const permitted = new RegExp(`^(${[folder, "model", ...allowed].join("|")})/|^package[^/]*$`);
  expect(own).not.toEqual([]);
  expect(own.filter(({ to }) => !permitted.test(to))).toEqual([]);
});

test.each(Object.entries(LAYERS))("no layer of %s imports a higher one", (folder, layers) => {
  const depth = (path: string) => layers.findIndex((name) => path.startsWith(`${folder}/${name}/`));
  const layered = productImports.filter(({ from, to }) => depth(from) >= 0 && depth(to) >= 0);
  expect(layered).not.toEqual([]);
  expect(layered.filter(({ from, to }) => depth(to) < depth(from))).toEqual([]);
});

test.each([
  [/^functions\/hosts\/lambda\//, /^functions\/hosts\/server\//],
  [/^functions\/hosts\/server\//, /^functions\/hosts\/lambda\//],
  [/^command\/.*\//, /^(functions|demo|node-agent\/cli)\//],
  [/^command\/(?!local\/|safekit\/).*\//, /^node-agent\/(?!cluster\/)/],
  [/^command\/shared\//, /^command\/(?!shared\/)/],
  [/\/machine\//, /\/units\//],
  [/\/units\//, /\/machine\//],
  [/^(?!node-agent\/platform\/proc\/)/, /\/platform\/proc\/read\.ts$/],
])("%s does not import %s", (from, to) => {
  expect(between(from, to)).toEqual([]);
});

/** The linter's rule ignores imports of types. */
test("the files of command/ form no import cycle", () => {
  let edges = between(/^command\//, /^command\//);
  for (let count = 0; count !== edges.length;) {
    count = edges.length;
    const importers = new Set(edges.map(({ from }) => from));
    const imported = new Set(edges.map(({ to }) => to));
    edges = edges.filter(({ from, to }) => imported.has(from) && importers.has(to));
  }
  expect(edges).toEqual([]);
});

test.each([
  {
    job: "runs systemd's tools",
    code: /(?<!== |isInstalled\()"(systemctl|journalctl|busctl|systemd-(run|analyze))"/,
    home: /platform\/systemd\/tools/,
  },
  {
    job: "reads /proc",
    // Not a redirection in a generated script, or the name of restic's missing repository.
    code: /(?<!">", )["`]\/proc\b(?!\/self\/missing)/,
    // System calls name descriptors by path. The cloud commands cannot import the platform layer.
    home: /platform\/(proc\/|linux\/|path-walk|safe-path)|project-lock/,
  },
  {
    job: "uses fanotify",
    code: /\/fanotify\.ts"/,
    home: /inspection\/file-observer|machine\/changed-files|open-gate-thread/,
  },
  {
    job: "writes a file and renames it",
    code: /\bwriteFile(?:Sync)?\(\s*([^,]+),.*\brename(?:Sync)?\(\s*\1,/s,
    // An upload's placeholder has a size and a time, but no content.
    home: /platform\/(files\/|atomic-file)|upload-log|self-test\/mount-client/,
  },
])("only $home $job", ({ code, home }) => {
  const found = sources
    .filter(
      ({ from, text }) =>
        /^(node-agent|command|demo)\/(?!.*testing\/)/.test(from) && code.test(text),
    )
    .map(({ from }) => from);
  expect(found).not.toEqual([]);
  expect(found.filter((path) => !home.test(path))).toEqual([]);
});

/** The folders of two files at the level where their paths diverge. */
function divergingFolders(...files: [string, string]) {
  const [from = [], to = []] = files.map((file) => dirname(file).split("/"));
  let depth = 0;
  while (depth < from.length && from[depth] === to[depth]) depth += 1;
  return [from, to].map((parts) => parts.slice(0, depth + 1).join("/"));
}

test("no two folders of the agent import each other", () => {
  const edges = between(/^node-agent\//, /^node-agent\//).map((edge) => {
    const [from, to] = divergingFolders(edge.from, edge.to);
    return { from, to, edge };
  });
  const pairs = new Set(edges.map(({ from, to }) => `${from} ${to}`));
  expect(pairs).toContain("node-agent/modules/mirror node-agent/modules/lifecycle");
  expect(edges.filter(({ from, to }) => from !== to && pairs.has(`${to} ${from}`))).toEqual([]);
});
