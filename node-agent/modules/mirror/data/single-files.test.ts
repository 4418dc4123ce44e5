import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { ProblemList } from "../../../platform/reports/problem-list.ts";
import { ReplicatedFile } from "../../../storage/files/replicated-file.ts";
import { ReplicatedPaths } from "../../../storage/files/replicated-paths.ts";
import { SingleFiles } from "./single-files.ts";

test("a copy that does not finish makes the module Unprotected until it has", async () => {
  const root = folderForTest("mirrorfarm-files-");
  const [folder, path] = [join(root, "modules/app"), join(root, "conf")];
  mkdirSync(folder, { recursive: true });
  writeFileSync(path, "");
  const copy = Promise.withResolvers<boolean>();
  const sync = vi.spyOn(ReplicatedFile.prototype, "sync").mockReturnValue(copy.promise);
  vi.useFakeTimers();
  const paths = new ReplicatedPaths(folder, [{ path, notReplicated: [] }], [], () => true);
  paths.findFiles([]);
  const problems = new ProblemList(() => undefined);
  const files = new SingleFiles({
    moduleId: "app",
    folder,
    paths,
    problems,
    copyState: () => "primary",
    isHalfWritten: () => false,
    onFileFound: () => undefined,
    emit: () => undefined,
  });
  onTestFinished(async () => {
    await files.close();
    vi.useRealTimers();
    sync.mockRestore();
  });
  await vi.advanceTimersByTimeAsync(2_000);
  expect(problems.all).toEqual([]);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(problems.all).toMatchObject([{ impact: "failover", text: expect.stringContaining(path) }]);
  copy.resolve(false);
  await files.flush();
  expect(problems.all).toEqual([]);
});
