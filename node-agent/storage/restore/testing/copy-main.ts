/** Copies BASE/from/tree below BASE/to in one of the product's ways. */
import { openSync, writeFileSync } from "node:fs";
import { Worker } from "node:worker_threads";
import { systemCall } from "../../../platform/linux/library.ts";
import { Aside } from "../../aside/aside.ts";
import { OPEN_DIRECTORY, treeAt } from "../../tree/tree.ts";
import { exportTree } from "../delta-export.ts";
import { SourceReader } from "../delta-source.ts";

const SIGXFSZ = 25;
const [way, base] = process.argv.slice(2);
const [from, to] = [`${base}/from`, `${base}/to`];

// Node ignores this signal, with which the test kills the process in the middle of a file.
systemCall<[signal: number, handler: number]>("long signal(int, long)")(SIGXFSZ, 0);

if (way === "setting aside") {
  const tree = treeAt(openSync(from, OPEN_DIRECTORY));
  // This leaves the set only the other disk.
  writeFileSync(`${from}/.mirrorfarm-aside`, "");
  const aside = new Aside(`${to}/set`);
  try {
    aside.move(tree, tree.rootFd, Buffer.from("tree"));
  } finally {
    aside.closeAll();
  }
} else if (way === "aside restore") {
  const workerData = { copies: [{ from, to }], suffix: ".taken" };
  new Worker(new URL("../../aside/restore-thread.ts", import.meta.url), { workerData });
} else if (way === "--from-directory") {
  process.argv[2] = JSON.stringify({ kind: "copy", from, root: to, only: "" });
  await import("../attributes-main.ts");
} else {
  using source = new SourceReader({ from });
  const entries = () => source.entries({ kind: "directory", base: "from", path: "" }, () => false);
  await exportTree(source, { entries, destination: to, suffix: ".taken", onLost: () => undefined });
}
