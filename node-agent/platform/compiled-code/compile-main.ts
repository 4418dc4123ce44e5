/** Compiles the agent's code into the folder NODE_COMPILE_CACHE; see compiled-code.ts. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { flushCompileCache, getCompileCacheDir } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { IS_IN_RELEASE } from "../installation.ts";

const AGENT = join(import.meta.dirname, "..", "..");
const MODEL = join(AGENT, "..", "model");

/** Code that no long-lived process loads. */
const EXCLUDED = /(^|\/)(testing|cli)\//;

const IS_BUNDLED = import.meta.filename.endsWith(".js");

/** Each bundle has a forwarder at its source's path. Other sources are an older release's leftovers. */
const bundlesBelow = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".js") && !EXCLUDED.test(path))
    .flatMap((path) => [join(folder, path), join(folder, path.replace(/js$/, "ts"))]);

const sourcesBelow = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts") && !EXCLUDED.test(path))
    .map((path) => join(folder, path));

/** Changes whenever a file is modified or replaced. */
function fingerprintOf(files: readonly string[]): string {
  const hash = createHash("sha256");
  for (const file of files) {
    const { size, ctimeMs } = statSync(file);
    hash.update(`${file} ${size} ${ctimeMs}\n`);
  }
  return hash.digest("hex");
}

function isDone(marker: string, fingerprint: string): boolean {
  try {
    return readFileSync(marker, "utf8") === fingerprint;
  } catch {
    return false;
  }
}

/**
 * Makes Node compile these modules and their imports without running them: the last import names a
 * missing export, so linking fails before any module is evaluated.
 */
async function compile(files: readonly string[]): Promise<void> {
  const from = files.map((file) => JSON.stringify(pathToFileURL(file).href));
  const imports = [...from.map((url) => `import${url}`), `import{nothingOfThisName}from${from[0]}`];
  const module = `data:text/javascript,${encodeURIComponent(imports.join("\n"))}`;
  await import(module).catch(() => undefined);
}

/** Node names an entry after a hash of its source's path, so each release would add a full set. */
function deleteEntries(folder: string): void {
  for (const name of readdirSync(folder)) {
    if (/^[0-9a-f]{8}$/u.test(name)) rmSync(join(folder, name), { force: true });
  }
}

const folder = getCompileCacheDir();
if (folder !== undefined) {
  const files = IS_BUNDLED ? bundlesBelow(AGENT) : sourcesBelow(AGENT);
  const marker = join(folder, "complete");
  const fingerprint = fingerprintOf(IS_BUNDLED ? files : [...files, ...sourcesBelow(MODEL)]);
  if (!isDone(marker, fingerprint)) {
    if (IS_IN_RELEASE) deleteEntries(folder);
    await compile(files);
    flushCompileCache();
    writeFileSync(marker, fingerprint);
  }
}
