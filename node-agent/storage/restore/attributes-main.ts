/**
 * Reads or sets the file attributes of a directory tree, in a child process so that a hung mount
 * cannot block the agent's exit. A supplement lists the attributes that restic does not restore.
 */
import { appendFileSync, createReadStream, openSync } from "node:fs";
import { createInterface } from "node:readline";
import { createGunzip, gzipSync } from "node:zlib";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import { copyInto } from "../tree/copy.ts";
import { readEntry } from "../tree/entries.ts";
import { removeInherited } from "../tree/file-attributes.ts";
import { describeFailure, treeAt } from "../tree/tree.ts";
import { applySupplement, listSupplement } from "./supplement.ts";
import { tallyOf } from "./tally.ts";

const BATCH_LENGTH = 1024 * 1024;

export type AttributeTask = { readonly root: string } & (
  | { readonly kind: "list"; readonly directories: readonly string[]; readonly supplement: string }
  | { readonly kind: "apply"; readonly directory: string; readonly supplement: string }
  | { readonly kind: "removeInherited" }
  | { readonly kind: "tally"; readonly only: string }
  | {
      readonly kind: "copy";
      readonly from: string /** One entry, or empty for all. */;
      readonly only: string;
    }
);

function writeSupplement(root: string, directories: readonly string[], path: string): void {
  const [rootFd, output] = [openSync(root, "r"), openSync(path, "w", 0o600)];
  let batch = "";
  const flush = (): void => {
    appendFileSync(output, gzipSync(batch));
    batch = "";
  };
  for (const directory of directories) {
    listSupplement(rootFd, directory, (line) => {
      batch += line;
      if (batch.length >= BATCH_LENGTH) flush();
    });
  }
  flush();
}

function copyDirectory(source: string, destination: string, only: string): void {
  const from = treeAt(openSafelySync(source, DIRECTORY));
  const options = { flushesDisk: true, requiresUnchanged: true, onUnsupported: () => undefined };
  copyInto(treeAt(openSafelySync(destination, DIRECTORY)), options, (copy) => {
    copy.add(readEntry(from.rootFd, ""), () => true);
    copy.addTree(from, Buffer.from(only));
  });
}

async function run(task: AttributeTask): Promise<void> {
  switch (task.kind) {
    case "list":
      return writeSupplement(task.root, task.directories, task.supplement);
    case "apply": {
      const lines = createInterface(createReadStream(task.supplement).pipe(createGunzip()));
      process.stdout.write(await applySupplement(openSync(task.root, "r"), task.directory, lines));
      return;
    }
    case "copy":
      return copyDirectory(task.from, task.root, task.only);
    case "tally":
      return void process.stdout.write(JSON.stringify(tallyOf(task.root, task.only)));
    case "removeInherited":
      return removeInherited(task.root);
  }
}

const task: AttributeTask = JSON.parse(process.argv[2] ?? "");
await run(task).catch((error: unknown) => {
  const subject = task.kind === "copy" ? task.from : "the files' attributes";
  const action = task.kind === "tally" ? "list the files of the restore" : `copy ${subject}`;
  process.stderr.write(`cannot ${action}: ${describeFailure(error)}\n`);
  process.exitCode = 1;
});
