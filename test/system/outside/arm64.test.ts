/** Runs the system-call tests with the packaged arm64 Node and koffi under qemu-user. */
// @module-tag extra
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { addRuntime } from "../../../packaging/agent/runtime.ts";
import { run } from "../../lab/command.ts";
import { unpackDebianPackages } from "../../setup/debian-packages.ts";
import { folderForTest } from "../../setup/temporary-folder.ts";

const ROOT = join(import.meta.dirname, "../../..");
const QEMU = "/usr/bin/qemu-aarch64";
const LIBRARIES = [
  "libc6-arm64-cross",
  "libstdc++6-arm64-cross",
  "libgcc-s1-arm64-cross",
  "libatomic1-arm64-cross",
];
const TESTS = [
  "node-agent/platform/linux/*.test.ts",
  "node-agent/storage/transport/acceptor.test.ts",
  "node-agent/storage/fuse/{blocking-pool,server/server}.test.ts",
];
/** QEMU 7.2 lacks openat2(2), io_setup(2) and sock_diag(7), and its Node cannot start another one. */
const NOT_EMULATED = [
  "a path beneath a directory",
  "runs many flushes at once",
  "refuses jobs when it is full",
  "a larger write returns",
  "lists more listeners",
];

test.skipIf(!existsSync(QEMU))("system calls work on arm64 (needs qemu-user)", async () => {
  const folder = folderForTest("arm64-");
  addRuntime(folder, "arm64");
  await unpackDebianPackages(folder, LIBRARIES);
  const node = `#!/bin/sh
    export NODE_PATH=${folder}/node_modules
    exec ${QEMU} -cpu neoverse-n1 -L ${folder}/usr/aarch64-linux-gnu ${folder}/libexec/node \\
      --require ${folder}/record.cjs "$@"`;
  writeFileSync(join(folder, "node"), node, { mode: 0o755 });
  writeFileSync(
    join(folder, "record.cjs"),
    `require("fs").writeFileSync("${folder}/arch", process.arch)`,
  );
  const options = {
    include: TESTS,
    testNamePattern: `^(?!.*(${NOT_EMULATED.join("|")}))`,
    pool: "forks",
    maxWorkers: 1,
    testTimeout: 60_000,
  };
  // Vitest itself runs natively, and forks its workers from execPath.
  const config = join(folder, "vitest.config.mjs");
  writeFileSync(
    config,
    `process.execPath = "${folder}/node"; export default { test: ${JSON.stringify(options)} }`,
  );
  const vitest = [
    join(ROOT, "node_modules/vitest/vitest.mjs"),
    "run",
    "--root",
    ROOT,
    "--config",
    config,
  ];
  const { code, stdout, stderr } = await run(process.execPath, vitest, { limitMs: 900_000 });
  expect(code, stdout + stderr).toBe(0);
  expect(readFileSync(join(folder, "arch"), "utf8")).toBe("arm64");
});
