/**
 * Each entry point becomes one self-contained file at its source's path. There are no shared
 * chunks, because an upgrade of the npm package would delete them under a running process.
 */
import { readFileSync } from "node:fs";
import { dirname, relative, sep } from "node:path";
import { type BuildOptions, build, type Plugin } from "esbuild";
import { GOOGLE_SDK } from "./google-sdk-plugin.ts";
import { ROOT, SOURCE_PATH } from "./sources.ts";

/** Rewrites a source file's paths to match its location in the installation. */
function relocate(source: string, path: string): string {
  const file = relative(ROOT, path).replaceAll(sep, "/").replace(/\.ts$/, ".js");
  const url = (name: string) => `new URL(${JSON.stringify(name)}, __root)`;
  return source
    .replace(SOURCE_PATH, "$1$2.js$1")
    .replaceAll("import.meta.dirname", `__toPath(${url(dirname(file))})`)
    .replaceAll("import.meta.filename", `__toPath(${url(file)})`)
    .replaceAll("import.meta.url", `${url(file)}.href`);
}

const RELOCATE: Plugin = {
  name: "relocate",
  setup(build) {
    build.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: relocate(readFileSync(path, "utf8"), path),
      loader: "ts",
    }));
  },
};

/** Returns the files that went into the bundles. */
export async function bundle(options: BuildOptions): Promise<string[]> {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    bundle: true,
    platform: "node",
    mainFields: ["module", "main"],
    legalComments: "none",
    logLevel: "warning",
    ...options,
    plugins: [...(options.plugins ?? []), RELOCATE, GOOGLE_SDK],
    metafile: true,
  });
  return Object.keys(metafile.inputs);
}

export async function bundlePrograms(
  entries: readonly string[],
  folder: string,
  plugins: readonly Plugin[] = [],
): Promise<string[]> {
  const byDepth = Map.groupBy(entries, (path) => path.split("/").length - 1);
  const builds = [...byDepth].map(([depth, entryPoints]) =>
    bundle({
      entryPoints,
      outbase: ROOT,
      outdir: folder,
      format: "esm",
      // After an upgrade, a data process of 0.6.0 runs these workers in its own Node.
      target: "node24",
      external: ["koffi", "pg-native"],
      plugins: [...plugins],
      banner: {
        js: `import { createRequire as __createRequire } from "node:module";
import { fileURLToPath as __toPath } from "node:url";
const require = __createRequire(import.meta.url);
const __root = new URL("${"../".repeat(depth)}", import.meta.url);`,
      },
    }),
  );
  return (await Promise.all(builds)).flat();
}

/** CommonJS, so that every kind of CDK app can load it. */
export const bundleCdk = (entryPoints: Record<string, string>, folder: string): Promise<string[]> =>
  bundle({
    entryPoints,
    outdir: folder,
    format: "cjs",
    target: "node26",
    // The constructs validate the address drivers' settings, but never load the clouds' SDKs.
    external: [
      "aws-cdk-lib",
      "constructs",
      "@aws-sdk/*",
      "@azure/*",
      "@google-cloud/*",
      "google-auth-library",
      "google-gax",
    ],
    banner: {
      js: `"use strict";
const __toPath = require("node:url").fileURLToPath;
const __root = require("node:url").pathToFileURL(__filename);`,
    },
  });
