/** Checks that links between Markdown pages point to existing files and headings. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { addDocs } from "../packaging/docs.ts";
import { anchorOf } from "../packaging/lambda/doc-pages.ts";
import { folderForTest } from "./setup/temporary-folder.ts";

const ROOT = join(import.meta.dirname, "..");
const PAGES = ["*.md", "{docs,model,functions,node-agent,console,infra,packaging,test}/**/*.md"];

const anchorsOf = (file: string): readonly string[] =>
  [...readFileSync(file, "utf8").matchAll(/^#{1,6} (.+)$/gm)].map(([, text = ""]) =>
    anchorOf(text),
  );

function brokenLinks(page: string, root = ROOT): readonly string[] {
  const links = readFileSync(join(root, page), "utf8").matchAll(/\]\(([^)\s]+)\)/g);
  return [...links].flatMap(([, link = ""]) => {
    if (/^[a-z]+:/.test(link)) return [];
    const [path = "", anchor] = link.split("#");
    const file = path === "" ? join(root, page) : join(root, dirname(page), path);
    if (!existsSync(file)) return [link];
    const hasAnchor =
      anchor === undefined || !file.endsWith(".md") || anchorsOf(file).includes(anchor);
    return hasAnchor ? [] : [link];
  });
}

const pages = PAGES.flatMap((pattern) => globSync(pattern, { cwd: ROOT })).filter(
  (page) => !page.includes("node_modules") && !page.includes("dist/"),
);

test.each(pages)("%s has no broken link", (page) => {
  expect(brokenLinks(page)).toEqual([]);
});

test("the index lists every page of the manual", () => {
  const index = readFileSync(join(ROOT, "docs/README.md"), "utf8");
  const manual = globSync("*/*.md", { cwd: join(ROOT, "docs") });
  expect(manual).toContain("guides/concepts.md");
  expect(manual.filter((page) => !index.includes(`](${page}) |`))).toEqual([]);
});

test("the map of the storage code names only files that exist", () => {
  const page = readFileSync(join(ROOT, "node-agent/storage/README.md"), "utf8");
  const files = page.match(/(?<=`)[\w/-]+\.ts(?=`)/g) ?? [];
  expect(files).toContain("engine-port.ts");
  expect(files.filter((file) => !existsSync(join(ROOT, "node-agent/storage", file)))).toEqual([]);
});

test("the installed manual keeps the links between its pages, and has no broken one", () => {
  const folder = folderForTest("manual-");
  addDocs(folder);
  const installed = globSync("**/*.md", { cwd: folder });
  expect(installed.flatMap((page) => brokenLinks(page, folder))).toEqual([]);
  const contents = readFileSync(join(folder, "README.md"), "utf8");
  expect(contents).toContain("](docs/internals/quorum.md#limits)");
  for (const page of ["docs/README.md", "CHANGELOG.md", "SECURITY.md"])
    expect(contents).toContain(`](${page})`);
  expect(contents).toContain("Contributing (`CONTRIBUTING.md` in the source)");
});
