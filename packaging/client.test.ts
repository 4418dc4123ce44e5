import { execFile, execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { startTestControlPlane } from "../node-agent/cluster/control-plane/testing/test-control-plane.ts";
import { TestAuthority } from "../node-agent/cluster/identity/testing/test-authority.ts";
import { IS_PRIVILEGED } from "../node-agent/platform/testing/privileges.ts";
import { folderForFile, folderForTest } from "../test/setup/temporary-folder.ts";
import { writeFile } from "./agent/files.ts";
import { bundlePrograms } from "./bundle.ts";
import { bundleClient } from "./client.ts";

const folder = folderForFile("client-");
const CLIENT = join(folder, "command/client.js");
const SDK = join(folder, "command/aws-sdk.cjs");
const NOBODY = 65_534;

beforeAll(async () => {
  await Promise.all([bundleClient(folder), bundlePrograms(["command/main.ts"], folder)]);
  writeFile(join(folder, "package.json"), '{"type": "module"}');
}, 120_000);

function mirrorfarm(line: string, env: NodeJS.ProcessEnv, ...nodeOptions: string[]) {
  const args = [...nodeOptions, join(folder, "command/main.js"), ...line.split(" ")];
  return new Promise<{ status: unknown; out: string; err: string }>((resolve) => {
    execFile(process.execPath, args, { env, timeout: 30_000 }, (error, out, err) =>
      resolve({ status: error === null ? 0 : error.code, out, err }),
    );
  });
}

type Coverage = { result: { url: string; functions: { ranges: { count: number }[] }[] }[] };

// If a budget is exceeded, load the new code with import() in the action that needs it.
test.each([
  ["status", 50_000],
  ["module ls", 68_000],
  ["cluster ls", 47_000],
  ["job", 57_000],
])(
  "%s starts with at most %i function calls, and without the AWS SDK or fetch",
  async (line, callsMax) => {
    const home = folderForTest("home-");
    const { err } = await mirrorfarm(line, { NODE_V8_COVERAGE: home, MIRRORFARM_URL: "invalid" });
    expect(err).toContain("invalid MIRRORFARM_URL");
    const { result }: Coverage = JSON.parse(
      fs.readFileSync(fs.globSync(join(home, "*.json")).join(), "utf8"),
    );
    const calls = result
      .filter(({ url }) => url.endsWith("/client.js"))
      .flatMap(({ functions }) => functions)
      .reduce((sum, { ranges }) => sum + (ranges[0]?.count ?? 0), 0);
    expect(calls).toBeGreaterThan(callsMax / 2);
    expect(calls).toBeLessThanOrEqual(callsMax);
    expect(
      result.map(({ url }) => url).filter((url) => /aws-sdk|undici|webcrypto/.test(url)),
    ).toEqual([]);
  },
);

test("the script that every command reads has at most 2.6 MB", () => {
  expect(fs.statSync(CLIENT).size).toBeLessThanOrEqual(2_600_000);
});

// One other character doubles the script's size in memory. Write it as \uXXXX in a regular expression.
test("that script is ASCII", () => {
  expect(fs.readFileSync(CLIENT, "utf8").match(/\P{ASCII}.*/gu)).toBeNull();
});

test("every package that the client takes from the SDK's file loads", () => {
  const text = fs.readFileSync(CLIENT, "utf8").replaceAll(/\\?\n/g, "");
  const names = new Set(text.match(/(?<=__root\)\)\)\[")[^"]+/g));
  const sdk: Record<string, () => object> = createRequire(SDK)(SDK);
  expect(Object.keys(sdk)).toEqual([...names].sort());
  expect(sdk["@aws-sdk/client-ec2"]?.()).toHaveProperty("DescribeInstancesCommand");
  for (const load of Object.values(sdk)) expect(Object.keys(load())).not.toEqual([]);
});

/** `logout` succeeds without a control plane. */
async function cachedHome() {
  const HOME = folderForTest("home-");
  const cache = join(HOME, ".cache/mirrorfarm/code/logout");
  const rewrites = async (...nodeOptions: string[]): Promise<boolean> => {
    const stamp = () => fs.statSync(cache, { throwIfNoEntry: false })?.ctimeMs;
    const before = stamp();
    expect(await mirrorfarm("logout", { HOME }, ...nodeOptions)).toEqual({
      status: 0,
      out: "not logged in\n",
      err: "",
    });
    return stamp() !== before;
  };
  expect(await rewrites()).toBe(true);
  return { cache, rewrites };
}

test.each<[string, (cache: string) => void]>([
  ["is truncated", (cache) => fs.truncateSync(cache, 100_000)],
  [
    "has damaged bytes",
    (cache) => fs.writeFileSync(cache, fs.readFileSync(cache).fill(7, 9_000, 90_000)),
  ],
  ["is writable by others", (cache) => fs.chmodSync(cache, 0o666)],
  ["is a FIFO", (cache) => void execFileSync("sh", ["-c", 'rm "$0"; mkfifo "$0"', cache])],
  ["is older than the script", () => fs.writeFileSync(CLIENT, fs.readFileSync(CLIENT))],
])("a code cache that %s is replaced once", async (_, damage) => {
  const { cache, rewrites } = await cachedHome();
  damage(cache);
  expect([await rewrites(), await rewrites()]).toEqual([true, false]);
});

test("a code cache for other V8 options is replaced", async () => {
  const { rewrites } = await cachedHome();
  expect(await rewrites("--no-opt")).toBe(true);
});

test.runIf(IS_PRIVILEGED)(
  "root neither runs nor writes another user's cache (needs root)",
  async () => {
    const { cache, rewrites } = await cachedHome();
    fs.chownSync(cache, NOBODY, NOBODY);
    expect(await rewrites()).toBe(true);
    const HOME = folderForTest("home-");
    fs.chownSync(HOME, NOBODY, NOBODY);
    expect(await mirrorfarm("logout", { HOME })).toMatchObject({ status: 0 });
    expect(fs.readdirSync(HOME)).toEqual([]);
  },
);

test.each([
  ["a base that others can write to", "", 0o1777],
  ["a directory that others can write to", ".cache", 0o777],
])("a link below %s does not make the client replace a file", async (_, shared, mode) => {
  const [HOME, target] = [folderForTest("home-"), folderForTest("target-")];
  writeFile(join(target, "logout"), "kept");
  fs.mkdirSync(join(HOME, ".cache/mirrorfarm"), { recursive: true });
  fs.symlinkSync(target, join(HOME, ".cache/mirrorfarm/code"));
  fs.chmodSync(join(HOME, shared), mode);
  expect(await mirrorfarm("logout", { HOME })).toMatchObject({ status: 0, err: "" });
  expect(fs.statSync(join(target, "logout")).size).toBe(4);
});

test.runIf(IS_PRIVILEGED)(
  "root writes nothing into another user's directory in its own home (needs root)",
  async () => {
    const HOME = folderForTest("home-");
    fs.mkdirSync(join(HOME, ".cache"));
    fs.chownSync(join(HOME, ".cache"), NOBODY, NOBODY);
    expect(await mirrorfarm("logout", { HOME })).toMatchObject({ status: 0 });
    expect(fs.readdirSync(join(HOME, ".cache"))).toEqual([]);
  },
);

test("a typo, a disabled cache, a missing home and an unusable cache directory leave no file", async () => {
  const HOME = folderForTest("home-");
  expect(await mirrorfarm("logot", { HOME })).toMatchObject({ status: 2 });
  const others = [
    { HOME, NODE_DISABLE_COMPILE_CACHE: "1" },
    { HOME: join(HOME, "none") },
    { HOME, XDG_CACHE_HOME: CLIENT },
  ];
  for (const env of others)
    expect(await mirrorfarm("logout", env)).toMatchObject({ status: 0, err: "" });
  expect(fs.readdirSync(HOME)).toEqual([]);
});

test("a command ends although its proxy keeps the tunnel open", async () => {
  const authority = await TestAuthority.create();
  const server = await startTestControlPlane(authority, (_, response) => response.end("{}"));
  onTestFinished(server.close);
  server.https.keepAliveTimeout = 0;
  const { port } = new URL(server.url);
  let tunnels = 0;
  const proxy = createServer().on("connect", (_, socket) => {
    tunnels += 1;
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(Number(port), "127.0.0.1"), socket, () => {});
  });
  onTestFinished(() => void proxy.close());
  const HOME = folderForTest("home-");
  // A spelling of loopback that is not exempt from the proxy.
  const context = { url: `https://[::ffff:7f00:1]:${port}`, secret: "s", ca: authority.caPem };
  writeFile(join(HOME, ".config/mirrorfarm/context.json"), JSON.stringify(context));
  const env = { HOME, HTTPS_PROXY: `127.0.0.1:${await listenOnLoopback(proxy)}` };
  expect(await mirrorfarm("api GET /healthz", env)).toMatchObject({ status: 0, err: "" });
  expect(tunnels).toBe(1);
});
