import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import * as z from "zod/mini";
import { folderForTest } from "../test/setup/temporary-folder.ts";
import { call } from "./testing/test-server.ts";

const PROGRAM = join(import.meta.dirname, "local.ts");
const Started = z.object({
  url: z.string(),
  apiUrl: z.string(),
  agentUrl: z.string(),
  secretFile: z.string(),
  caFingerprint: z.string(),
  storeId: z.string(),
});
let folder = "";
const children: ChildProcess[] = [];
beforeEach(() => {
  folder = folderForTest("local-");
});
afterEach(() => {
  for (const child of children.splice(0)) child.kill("SIGKILL");
});

function run(...args: string[]): ChildProcess {
  const state = join(folder, "state");
  const child = spawn(process.execPath, [PROGRAM, "--state", state, "--json", ...args], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  children.push(child);
  return child;
}
/** Resolves with the startup line, or rejects with stderr. */
function started(child: ChildProcess): Promise<z.infer<typeof Started>> {
  return new Promise((resolve, reject) => {
    let stderr = "";
    child.stderr?.on("data", (chunk) => {
      stderr += String(chunk);
    });
    child.stdout?.once("data", (chunk) => resolve(Started.parse(JSON.parse(String(chunk)))));
    child.once("exit", () => reject(new Error(stderr)));
  });
}
const stop = (child: ChildProcess): Promise<number | null> =>
  new Promise((resolve) => {
    child.once("exit", resolve);
    child.kill("SIGTERM");
  });
/** Resolves once the response headers arrive. */
function openStream({ apiUrl, url }: z.infer<typeof Started>): Promise<{ ended: Promise<void> }> {
  return new Promise((resolve, reject) => {
    const headers = authorized(url);
    get(`${apiUrl}/v1/clusters/prod/stream`, { headers }, (response) => {
      response.resume();
      resolve({ ended: new Promise((end) => response.once("close", () => end())) });
    }).on("error", reject);
  });
}
const authorized = (url: string) => ({
  authorization: `Bearer ${new URL(url).searchParams.get("secret")}`,
});

describe("the control plane's process", () => {
  test("refuses a state directory that another server is using", async () => {
    const { apiUrl } = await started(run());
    await expect(started(run())).rejects.toThrow("another server is using");
    expect((await call("GET", `${apiUrl}/healthz`)).status).toBe(200);
  });

  test("reports an unknown option and refers to --help", async () => {
    await expect(started(run("--stat"))).rejects.toThrow(
      "Unknown option '--stat': see mirrorfarm server --help",
    );
  });

  test("stops gracefully and keeps its state across a restart", async () => {
    const first = run("--cluster", "prod", "--nodes", "node1=127.0.0.11,node2=127.0.0.12");
    const original = await started(first);
    const token = await call("POST", `${original.apiUrl}/v1/clusters/prod/tokens`, {
      headers: { ...authorized(original.url), "content-type": "application/json" },
      body: JSON.stringify({ node: "node1" }),
    });
    expect(token.status).toBe(201);
    const Persisted = z.object({ lastSeq: z.int(), cluster: z.object({ version: z.int() }) });
    const persisted = async (apiUrl: string) => {
      const headers = authorized(original.url);
      return Persisted.parse((await call("GET", `${apiUrl}/v1/clusters/prod`, { headers })).json);
    };
    const before = await persisted(original.apiUrl);
    // An open stream must not block the shutdown.
    const stream = await openStream(original);
    const code = await stop(first);
    await stream.ended;
    expect(code).toBe(0);
    // Only a graceful shutdown removes the WAL file.
    expect(existsSync(join(folder, "state", "control-plane.db-wal"))).toBe(false);
    const restarted = await started(run());
    expect(restarted.storeId).toBe(original.storeId);
    expect(restarted.caFingerprint).toBe(original.caFingerprint);
    expect(await persisted(restarted.apiUrl)).toEqual(before);
  });
});
