import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { Database } from "./database.ts";
import { checkSchema, MIGRATIONS, migrate } from "./migrations.ts";

const NEXT = [...MIGRATIONS, "ALTER TABLE meta ADD COLUMN note TEXT"];

test("a migration applies once and keeps the rows; a failed one changes nothing", () => {
  using connection = new Database(":memory:", "store-1").connection;
  expect(() => migrate(connection, [...NEXT, "DROP TABLE missing"])).toThrow("missing");
  expect(checkSchema(connection)).toBe(MIGRATIONS.length);
  migrate(connection, NEXT);
  migrate(connection, NEXT);
  expect(connection.prepare("SELECT * FROM meta").all()).toEqual([
    { key: "storeId", value: "store-1", note: null },
  ]);
});

test.each([
  ["DELETE", ["db"]],
  ["WAL", ["db", "db-wal"]],
])("a newer database in journal mode %s is refused untouched", (mode, files) => {
  const folder = folderForTest("migrations-");
  using newer = new DatabaseSync(join(folder, "live-db"));
  newer.exec(`PRAGMA journal_mode=${mode}`);
  migrate(newer, NEXT);
  // Copy the files while the database is open, to simulate a crash.
  for (const file of files) cpSync(join(folder, `live-${file}`), join(folder, file));
  const read = () => files.map((file) => readFileSync(join(folder, file), "base64")).join();
  const before = read();
  expect(() => new Database(join(folder, "db"), "store-1")).toThrow("newer version");
  expect(read() === before).toBe(true);
});
