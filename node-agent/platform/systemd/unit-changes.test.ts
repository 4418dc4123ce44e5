import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { UnitCache, UnitChanges } from "./unit-changes.ts";

test("changes are counted only from the first signal until the connection ends", async () => {
  const path = join(folderForTest("mf-bus-"), "private");
  const server = createServer().listen(path);
  onTestFinished(() => void server.close());
  const changes = new UnitChanges(async () => connect(path).on("error", () => undefined));
  const accepted = once(server, "connection");
  expect(changes.count).toBeNull();
  const [socket] = await accepted;
  await once(socket, "data");
  socket.write("OK 0123abcd\r\n");
  expect(String(await once(socket, "data"))).toBe("BEGIN\r\n");
  expect(changes.count).toBeNull();
  socket.write("signal");
  await expect.poll(() => changes.count).toBe(1);
  socket.destroy();
  await expect.poll(() => changes.count).toBeNull();
});

test("a reading is repeated after a change, also one that overlaps it, and without signals", async () => {
  const changes: { count: number | null } = { count: 1 };
  const cache = new UnitCache<Promise<number>>(changes);
  let readings = 0;
  const read = (during = () => undefined as unknown) =>
    cache.read("shop", async () => {
      during();
      return ++readings;
    });
  expect([await read(), await read()]).toEqual([1, 1]);
  changes.count = 2;
  expect([await read(() => (changes.count = 3)), await read(), await read()]).toEqual([2, 3, 3]);
  cache.clear();
  expect(await read()).toBe(4);
  changes.count = null;
  expect([await read(), await read()]).toEqual([5, 6]);
});
