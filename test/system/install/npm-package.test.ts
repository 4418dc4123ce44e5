/** Installs the npm package outside the checkout, with the host's own Node and npm. */
// @module-tag extra

import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { whyNoFuse } from "../../../demo/fuse-check.ts";
import manifest from "../../../package.json" with { type: "json" };
import { hashFile } from "../../../packaging/agent/files.ts";
import { ROOT } from "../../../packaging/sources.ts";
import { must, waitFor } from "../../lab/command.ts";
import { lacking } from "../../setup/needs.ts";
import { folderForFile } from "../../setup/temporary-folder.ts";

const NO_FUSE = lacking("FUSE", whyNoFuse());
const INSTALL = "npm install --no-audit --no-fund --prefer-offline";
/** Without a network, the CDK CLI cannot look for credentials. */
const OFFLINE = "AWS_EC2_METADATA_DISABLED=true unshare --map-root-user --net";
/** An install from git builds the whole package, here at a low priority beside two sites. */
const LIMIT_MS = 25 * 60_000;

const folder = folderForFile("npm-");
const hostPath = (process.env["PATH"] ?? "")
  .split(":")
  .filter((path) => !path.includes("node_modules"));
const environment = { PATH: [join(folder, "global/bin"), ...hostPath].join(":") };
const shell = async (script: string): Promise<string> =>
  (await must("sh", ["-ec", `cd ${folder}\n${script}`], { environment, limitMs: LIMIT_MS })).trim();
const read = (path: string): string => readFileSync(join(folder, path), "utf8");

beforeAll(async () => {
  const tarball = await shell(`cd "${ROOT}"; npm pack --silent --pack-destination ${folder}`);
  await shell(`${INSTALL} --global --prefix ${folder}/global ./${tarball}`);
});

async function expectProtectedDemo(command: string): Promise<void> {
  const args = "demo --json --network 240 --port 0 --service-port 0 --control-port 0".split(" ");
  const demo = spawn(command, args, {
    cwd: folder,
    env: environment,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(demo, "exit");
  let output = "";
  demo.stdout.on("data", (chunk) => {
    output += chunk;
  });
  try {
    const url = await waitFor(
      "the console",
      () => /"consoleUrl":"(http:..[\d.:]+)/.exec(output)?.[1] ?? null,
      120_000,
    );
    const client = `MIRRORFARM_URL=${url} MIRRORFARM_SECRET=$(cat .playground/control/secret) ${command}`;
    await shell(`${client} module wait shop --health Protected --timeout 2m`);
    expect(await (await fetch(url)).text()).toContain("assets/");
  } finally {
    demo.kill();
    await exited;
  }
  expect(demo.exitCode).toBe(0);
  expect(existsSync(join(folder, ".playground"))).toBe(false);
}

test("the command prints its version and help, and passes on exit codes", async () => {
  expect(await shell("mirrorfarm --version")).toBe(manifest.version);
  expect(await shell("mirrorfarm --help")).toMatch(/status.*demo.*server.*agent.*deploy/s);
  expect(await shell("mirrorfarm agent --nonsense || echo $?")).toBe("2");
});

test("the client, server and deployment load no native code", () => {
  const dist = "global/lib/node_modules/mirrorfarm/dist";
  const bundles = [
    "program/command/client",
    "program/functions/local",
    "program/infra/deploy-main",
    "cdk/app",
  ];
  const native = (name: string) =>
    /(from |require\(|import\()"koffi"/.test(read(`${dist}/${name}.js`));
  expect(native("program/node-agent/main")).toBe(true);
  expect(bundles.filter(native)).toEqual([]);
});

test.skipIf(NO_FUSE)(`the demo reaches Protected${NO_FUSE}`, () =>
  expectProtectedDemo("mirrorfarm"),
);

test.skipIf(NO_FUSE).each([
  ["global", "--global", "bin"],
  ["local", "", "node_modules/.bin"],
])(`a %s install from git runs the demo${NO_FUSE}`, EXTRA, async (name, flag, bin) => {
  const prefix = join(folder, `git-${name}`);
  await shell(`git clone --quiet --bare "${ROOT}" ${prefix}.git
    ${INSTALL} ${flag} --prefix ${prefix} git+file://${prefix}.git`);
  await expectProtectedDemo(join(prefix, bin, "mirrorfarm"));
});

describe("in a CDK project", () => {
  beforeAll(async () => {
    await shell(`mkdir -p app/node_modules/@types; cd app/node_modules
      cp -al ../../global/lib/node_modules/mirrorfarm .
      for name in aws-cdk aws-cdk-lib constructs @types/node; do ln -s "${ROOT}/node_modules/$name" $name; done`);
    for (const name of ["app.cts", "app.mts"]) {
      cpSync(join(import.meta.dirname, "cdk-app.txt"), join(folder, "app", name));
    }
  });

  test("an app compiles against the types and synthesizes an arm64 agent", async () => {
    await shell(`cd app
      "${ROOT}/node_modules/.bin/tsc" --strict --skipLibCheck --module node16 --types node app.cts app.mts
      node app.mjs`);
    expect(read("app/out/shop.template.json")).toContain("/v1/nodes/installer");
    const [archive = "", ...copies] = globSync(join(folder, "app/out/asset.*/agent/*.tar.gz"));
    expect(copies).toEqual([]);
    const template = read("app/out/plane.template.json");
    expect(template).toContain(basename(archive));
    expect(template).toContain(hashFile(archive));
    const elfMachine = await shell(`tar -xzOf ${archive} libexec/node | od -An -j18 -N2 -tu2`);
    expect(elfMachine).toBe("183");
    const stem = archive.replace(/\.tar\.gz$/, "");
    expect(template).toContain(hashFile(`${stem}.deb`));
    expect(await shell(`dpkg-deb --field ${stem}.deb Architecture`)).toBe("arm64");
    expect(await shell(`rpm -qp --qf '%{ARCH}' ${stem}.rpm`)).toBe("aarch64");
  });

  test("mirrorfarm deploy synthesizes the chosen settings", async () => {
    writeFileSync(join(folder, "app/prod.json"), '{"name": "prod", "alarmEmail": "a@example.com"}');
    const command = `node_modules/mirrorfarm/${manifest.bin.mirrorfarm}`;
    await shell(`cd app; ${OFFLINE} ${command} deploy synth --config prod.json -- --quiet`);
    expect(read("app/cdk.out/prod.template.json")).toContain("a@example.com");
  });
});
