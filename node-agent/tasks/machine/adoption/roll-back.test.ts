import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ProtectOrder } from "#model/contract/protect/protect-job.ts";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { FileReader } from "../copier/file-reader.ts";
import { Adoption } from "../source/adoption.ts";
import { AdoptionTask } from "./adoption-task.ts";
import { findOverwritten } from "./machine-changes.ts";

test("only an untouched original whose copy has other content counts as overwritten", async () => {
  const folder = mkdtempSync(join(tmpdir(), "roll-back-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [node, image] = [join(folder, "node"), join(folder, "image")];
  const start = "x".repeat(2 ** 20);
  for (const root of [node, image]) {
    mkdirSync(root);
    writeFileSync(join(root, "same"), start);
    writeFileSync(join(root, "table"), start + (root === node ? "old" : "new"));
  }
  symlinkSync("table", join(node, "link"));
  for (const name of ["link", "added"]) writeFileSync(join(image, name), "new");
  for (const root of [node, image])
    writeFileSync(join(root, "zeros"), Buffer.alloc(root === node ? 2 ** 23 : 0));
  truncateSync(join(image, "zeros"), 2 ** 23);
  const readers = [new FileReader(node), new FileReader(image)] as const;
  for (const reader of readers) reader.useKey(Buffer.alloc(32, 1));
  const find = (copiedAtMs: number) =>
    findOverwritten(readers, ["same", "table", "link", "added", "zeros"], copiedAtMs);
  expect([await find(Date.now() + 60_000), await find(0)]).toEqual([["table"], []]);
});

test.runIf(IS_PRIVILEGED)(
  "a rollback whose services do not start keeps the image, and leaves that of a later module (needs root)",
  () => {
    const cwd = folderForTest("roll-back-");
    const record = {
      data: "/run/data",
      sizeBytes: 1,
      leftOut: [],
      kept: [],
      jobId: "1",
      moduleId: "shop",
      atMs: 0,
      phase: "returned",
      isCopiedBack: true,
      disks: ["/"],
      adapted: [],
      bootId: "",
      result: "",
      before: { running: ["app.service"], containers: [], ports: [] },
    };
    writeFileSync(join(cwd, "systemctl"), "#!/bin/sh\nexit 1", { mode: 0o755 });
    writeFileSync(
      join(cwd, "twice.mjs"),
      `import { existsSync, readFileSync, writeFileSync } from "node:fs";
    import { Adoption } from "${import.meta.dirname}/../source/adoption.ts";
    import { rollBack } from "${import.meta.dirname}/roll-back.ts";
    const adoption = new Adoption("${cwd}");
    adoption.save(${JSON.stringify(record)});
    for (const content of ["served", "later"]) {
      writeFileSync("/run/data/root.img", content);
      const { message } = await rollBack(adoption, adoption.read(), () => {}).catch((error) => error);
      console.log(existsSync("/run/data/root.img"), readFileSync(/kept as (\\S+)\\./.exec(message)[1], "utf8"));
    }`,
    );
    const script = `for path in /run /etc; do mount -n -t tmpfs tmpfs $path; done; mkdir /run/data; PATH=${cwd} ${process.execPath} twice.mjs`;
    const { stdout, stderr } = spawnSync("unshare", ["--mount", "sh", "-ec", script], {
      cwd,
      encoding: "utf8",
    });
    expect(stdout, stderr).toBe("false served\ntrue served\n");
  },
);

test("another job keeps the records of an unfinished rollback", async () => {
  const folder = folderForTest("adoption-");
  const machine = { data: join(folder, "other"), sizeBytes: 1, leftOut: [], kept: [] };
  const rest = { disks: ["/"], adapted: [], atMs: 0, bootId: "", result: "" };
  const adoption = new Adoption(folder);
  adoption.save({ ...machine, ...rest, jobId: "1", moduleId: "shop", phase: "returning" });
  const order = { jobId: "2", moduleId: "other", machine } as unknown as ProtectOrder;
  await expect(new AdoptionTask(folder).equip(order)).rejects.toThrow(
    "the rollback of shop is unfinished",
  );
});
