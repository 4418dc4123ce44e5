import { mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { Copier } from "./copier.ts";
import { FileReader } from "./file-reader.ts";
import { FileWriter } from "./file-writer.ts";

test("a large file that is replaced while it is read is copied again", async () => {
  const folder = folderForTest("copier-");
  const endAt = (name: string) => {
    const root = join(folder, name);
    mkdirSync(root);
    return { reader: new FileReader(root), writer: new FileWriter(root, false) };
  };
  const [from, to] = [endAt("from"), endAt("to")];
  const [table, next] = [join(folder, "from/table"), join(folder, "next")];
  writeFileSync(table, "a".repeat(100_000));
  writeFileSync(next, "b".repeat(100_000));
  const key = `${statSync(table).ino}`;
  vi.spyOn(to.writer, "begin").mockImplementationOnce((one) => {
    renameSync(next, table);
    return FileWriter.prototype.begin.call(to.writer, one);
  });
  const copier = await Copier.open(from, to);
  const { missed } = await copier.copy([{ type: "f", key, names: ["table"], isSame: false }], []);
  const letters = new Set(readFileSync(join(folder, "to/table"), "utf8"));
  expect([missed, letters]).toEqual([new Set([key]), new Set("b")]);
});
