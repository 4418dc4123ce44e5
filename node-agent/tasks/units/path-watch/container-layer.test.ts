import { mkdir, mkdtempDisposable, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { writtenFilesIn } from "./container-layer.ts";

test("a layer's files count unless they are logs, temporary, or from the container's start", async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "layer-"));
  const layer = join(folder.path, "overlay", "a".repeat(64));
  const [upper, work] = [`${layer}/diff`, `${layer}/work`];
  await mkdir(work, { recursive: true });
  await utimes(work, 1000, 1000);
  const state = ["/data/db", "/usr/src/app/uploads/1"];
  for (const path of [...state, "/var/log/app", "/tmp/a", "/run/a", "/etc/app.conf"]) {
    await mkdir(dirname(upper + path), { recursive: true });
    await writeFile(upper + path, "x");
  }
  await utimes(`${upper}/etc/app.conf`, 1005, 1005);
  const found: (string | null)[] = [];
  for await (const path of writtenFilesIn({ upper, work })) found.push(path);
  expect(found.filter(Boolean)).toEqual(state.map((path) => upper + path));
});
