/** Bundles each Lambda function into its own folder, as the ES module `index.mjs`. */
import { join } from "node:path";
import { build, type Metafile, type Plugin } from "esbuild";
import { readInstallerFiles } from "../../functions/access/nodes/installer-files.ts";
import type { FunctionName } from "../../functions/hosts/lambda/environment.ts";
import { readTemplateFolder } from "../../functions/operations/drafts/template-folder.ts";
import { GOOGLE_SDK } from "../google-sdk-plugin.ts";

/** CommonJS dependencies need `require`, which ES modules lack. */
const REQUIRE =
  'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';

/**
 * Lambda always provides credentials in the environment ("Defined runtime environment variables"),
 * so the SDK's other credential providers can be omitted.
 */
const ENV_CREDENTIALS: Plugin = {
  name: "own-credentials",
  setup(build) {
    const namespace = "own-credentials";
    build.onResolve({ filter: /^@aws-sdk\/credential-provider-node$/ }, ({ path, resolveDir }) => ({
      path,
      namespace,
      pluginData: resolveDir,
    }));
    build.onLoad({ filter: /./, namespace }, ({ pluginData: resolveDir }) => ({
      resolveDir,
      contents: 'export { fromEnv as defaultProvider } from "@aws-sdk/credential-provider-env"',
    }));
  },
};

/** A function has no data files, so the result of each reader becomes part of its code. */
const DATA_FILES: Plugin = {
  name: "data-files",
  setup(build) {
    const embed = (filter: RegExp, read: () => object): void =>
      build.onLoad({ filter }, () => ({
        contents: `export const ${read.name} = () => (${JSON.stringify(read())});`,
      }));
    embed(/drafts[\\/]template-folder\.ts$/, readTemplateFolder);
    embed(/nodes[\\/]installer-files\.ts$/, readInstallerFiles);
  },
};

/** Returns esbuild's list of inputs and outputs. */
export async function bundle(name: FunctionName, folder: string): Promise<Metafile> {
  const { metafile } = await build({
    entryPoints: { index: join(import.meta.dirname, "../../functions/hosts/lambda", `${name}.ts`) },
    outdir: join(folder, name),
    outExtension: { ".js": ".mjs" },
    bundle: true,
    minify: true,
    sourcemap: true,
    metafile: true,
    platform: "node",
    target: "node26",
    format: "esm",
    // Keeps dynamic imports, such as the cloud SDK clients, in separate chunks.
    splitting: true,
    chunkNames: "chunks/[name]-[hash]",
    // Only the SDK's browser code imports bowser. That code is dropped, but its chunk would remain.
    // No operation of the vote function has an event stream, so that chunk would never be loaded.
    external: ["bowser", ...(name === "vote" ? ["@smithy/core/event-streams"] : [])],
    mainFields: ["module", "main"],
    plugins: [GOOGLE_SDK, ENV_CREDENTIALS, DATA_FILES],
    banner: { js: REQUIRE },
    logLevel: "warning",
  });
  return metafile;
}
