import { randomBytes } from "node:crypto";
import { appendFileSync, mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { LogsQuestion, QueryAnswer } from "#model/contract/agent/node-queries.ts";
import { NodeLogs } from "#model/contract/diagnostics/logs.ts";
import { HistoryPoints } from "#model/contract/diagnostics/replication-history.ts";
import { NodeSnapshot } from "#model/contract/diagnostics/support-archive.ts";
import { redactor } from "#model/diagnostics/redact.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { logDirectory } from "../../modules/installed/log-files.ts";
import { NodeSecrets } from "../../modules/installed/node-secrets.ts";
import { recordRun } from "../../modules/scripts/run-journal.ts";
import { ModuleLog } from "../../platform/module-log.ts";
import { QueryDispatcher } from "../query-dispatcher.ts";
import { HistoryRecorder } from "./history-recorder.ts";
import { diagnosticsTask } from "./node-diagnostics.ts";
import { readLogs } from "./read-logs.ts";

const ULOG = "userlog_2026_01_01T000000_start_prim.ulog";
let state: string;
let logs: string;
beforeEach(() => {
  state = folderForTest("diagnostics-");
  logs = logDirectory(state, "shop");
  mkdirSync(logs, { recursive: true });
});

async function logScriptRun(offset: number, output: string, code: number): Promise<void> {
  appendFileSync(join(logs, ULOG), output);
  const done = Promise.resolve({ kind: "exited", code, ulog: ULOG } as const);
  recordRun(logs, { script: "start_prim", arguments: [], ulog: ULOG, offset }, done);
  await done;
}

async function read(question: Partial<LogsQuestion> = {}): Promise<NodeLogs> {
  const source = { stateDirectory: state, nodeId: "node1", redact: redactor(), nowMs: Date.now() };
  const all = { kind: "logs", sinceMs: 0, limit: 200, severity: "CEUSID" } as const;
  return NodeLogs.parse(await readLogs(source, { ...all, ...question }));
}

const outputs = ({ entries }: NodeLogs) =>
  entries.map(({ run }) => run?.output.map(({ text }) => text));

async function query(question: unknown): Promise<QueryAnswer> {
  const sent = Promise.withResolvers<QueryAnswer>();
  const task = diagnosticsTask(state, "node1", async () => ({}));
  const dispatcher = new QueryDispatcher([task], async (answer) => {
    sent.resolve(answer);
    return true;
  });
  dispatcher.take({ id: "q_1", question });
  return await sent.promise;
}

test("two runs that share a file keep their own output and exit code", async () => {
  await logScriptRun(0, "first\n", 1);
  await logScriptRun(6, "second\r\n\u001b[31mno newline", 0);
  const found = await read();
  expect(outputs(found)).toEqual([["first"], ["second", "\\u001b[31mno newline"]]);
  expect(found.entries.map(({ run }) => run?.exitCode)).toEqual([1, 0]);
  expect(outputs(await read({ severity: "E" }))).toEqual([["first"]]);
});

test("a last line without a newline shows if its script ended in the same millisecond", async () => {
  const nowMs = Date.now();
  vi.setSystemTime(nowMs);
  onTestFinished(() => void vi.useRealTimers());
  await logScriptRun(0, "no newline", 0);
  const seconds = (nowMs + 0.5) / 1000;
  utimesSync(join(logs, ULOG), seconds, seconds);
  expect(outputs(await read())).toEqual([["no newline"]]);
});

test("long output is truncated to its last complete lines", async () => {
  await logScriptRun(0, `password=${"s".repeat(20_000)}\nthe cause\n`, 1);
  const found = await read();
  expect(outputs(found)).toEqual([["the cause"]]);
  expect(found.entries[0]?.run?.omittedBytes).toBe(20_010);
});

test("output survives the rotation of its file", async () => {
  await logScriptRun(0, "", 1);
  writeFileSync(join(logs, `${ULOG}.1`), "the cause\n");
  expect(outputs(await read())).toEqual([["the cause"]]);
});

test("the newest entries are returned, and damaged lines are skipped", async () => {
  writeFileSync(join(logs, "events.log"), "\0\0\0\n| yesterday | x | S | y\n");
  writeFileSync(join(logs, "runs.jsonl"), '{"id":\n');
  const log = new ModuleLog(state);
  await Promise.all(
    ["a", "b", "c | d"].map((text) => log.add("shop", { kind: "decided", severity: "I", text })),
  );
  const { entries, isTruncated } = await read({ limit: 2 });
  expect(entries.map(({ text }) => text)).toEqual(["b", "c | d"]);
  expect(new Set(entries.map(({ id }) => id)).size).toBe(2);
  expect(isTruncated).toBe(true);
  expect((await read({ sinceMs: Date.now() + 60_000 })).entries).toEqual([]);
});

test("a snapshot of incompressible logs fits its limit and says what it omits", async () => {
  const noise = randomBytes(600_000).toString("hex").replace(/.{80}/g, "$&\n");
  await logScriptRun(0, `${noise}the cause\n`, 1);
  writeFileSync(join(logs, "app.credentials"), "a script's own file");
  const answer = await query({ kind: "snapshot", bytesMax: 50_000 });
  const content = Buffer.from(answer.outcome === "answered" ? answer.content : "", "base64");
  expect(content.length).toBeLessThanOrEqual(50_000);
  const { files, notes } = NodeSnapshot.parse(JSON.parse(gunzipSync(content).toString()));
  expect(files.find(({ path }) => path.endsWith(ULOG))?.text).toMatch(/the cause\n$/);
  expect(files.map(({ path }) => path).join()).not.toContain("credentials");
  expect(notes.join()).toMatch(/ulog: first \d+ bytes omitted/);
});

test("a password stays redacted after it was changed, and after an uninstall", async () => {
  const folder = join(state, "modules", "shop");
  for (const [version, password] of ["first-value", "second-value"].entries()) {
    const bytes = Buffer.from(`<safe><macro name="PASSWORD" value="${password}"/></safe>`);
    const archive = await writeModuleArchive([{ path: "conf/userconfig.xml", mode: 0o644, bytes }]);
    writeFileSync(join(folder, `${version}.safe`), archive);
    writeFileSync(
      join(folder, "installed.json"),
      JSON.stringify({ version, sha256: `${version}` }),
    );
    await new NodeSecrets(state).remember("shop");
  }
  rmSync(join(folder, "installed.json"));
  const redact = await new NodeSecrets(state).redactor();
  expect(redact("first-value second-value")).toBe("[redacted] [redacted]");
});

test("a query of an unknown kind is answered as unsupported", async () => {
  expect(await query({ kind: "profile" })).toEqual({ id: "q_1", outcome: "unsupported" });
});

test("history is bounded, keeps peaks, and survives a restart", async () => {
  const recorder = new HistoryRecorder(state);
  const [startMs, dayMs] = [1_800_000_000_000, 86_400_000];
  for (let ms = 0; ms <= dayMs; ms += 30_000) {
    const acknowledgement = { count: 1, medianMs: 1, p99Ms: ms === 60_000 ? 64 : 2, buckets: [] };
    const traffic = {
      intervalMs: 30_000,
      operationsPerSecond: 1,
      bytesPerSecond: 100,
      acknowledgement,
    };
    const replication = {
      attached: true,
      lagMs: 0,
      backlogBytes: 0,
      resync: null,
      trees: [],
      traffic,
    };
    recorder.add([{ moduleId: "shop", replication }], startMs + ms);
  }
  const nowMs = startMs + dayMs;
  expect(await recorder.read("shop", 900_000, nowMs)).toHaveLength(30);
  for (const reader of [recorder, new HistoryRecorder(state)]) {
    const points = HistoryPoints.parse(await reader.read("shop", dayMs, nowMs));
    expect(points.length).toBeGreaterThan(280);
    expect(new Set(points.map(({ bytesPerSecond }) => bytesPerSecond))).toEqual(new Set([100]));
    expect(points.map(({ p99Ms }) => p99Ms).slice(0, 2)).toEqual([64, 2]);
  }
});
