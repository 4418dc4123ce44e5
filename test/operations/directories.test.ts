/** Missing, replaced, emptied and added directories never cost the good copy. */
import { expect, test } from "vitest";
import type { ModuleView } from "#model/contract/snapshot.ts";
import { useRig } from "./rig.ts";

const rig = useRig();

const reportOf = (view: ModuleView, node: string) =>
  view.nodes.find(({ nodeId }) => nodeId === node)?.report;

/** Waits until the node rests in WAIT for that reason. */
const blocked = (name: string, node: string, reason: string): Promise<ModuleView> =>
  rig.waitForView(name, (view) => {
    const report = reportOf(view, node);
    return report?.state === "WAIT" && report.why.includes(reason);
  });

const down = (name: string, reason: string): Promise<ModuleView> =>
  rig.waitForView(name, ({ health, why }) => health === "Down" && why.includes(reason));

async function run(commandLine: string): Promise<void> {
  expect(await rig.cli(commandLine)).toMatchObject({ code: 0 });
}

test("an emptied primary does not erase the other copy, which can be forced to lead", async () => {
  await rig.protect("gone");
  await rig.on("node1", "echo kept >/srv/gone/file; touch /srv/gone/.hidden");
  await run("module stop gone");
  await rig.on("node1", "rm -rf /srv/gone/*");
  await run("module start gone --no-wait");
  await down("gone", "/srv/gone was emptied");
  await run("module force-primary gone --to node2 --yes --confirm gone");
  await rig.waitForHealth("gone", "Protected");
  expect(await rig.onBoth("cat /srv/gone/file")).toEqual(["kept", "kept"]);
  await run("module stop gone");
});

test("the only current copy waits for its disk, rejects a snapshot, and resumes", async () => {
  await rig.on("node1", "cd /srv; mkdir vol; mkfs.ext4 -q vol.img 16M; mount vol.img vol");
  await rig.protect("vol", { scripts: { stop_prim: "echo last >/srv/vol/file" } });
  await rig.on("node1", "cp /srv/vol.img /srv/old.img");
  await run("module stop vol");
  await rig.on("node1", "umount /srv/vol");
  await run("module start vol --no-wait");
  await down("vol", "nothing is mounted at /srv/vol");
  await rig.on("node1", "mount /srv/old.img /srv/vol");
  await down("vol", "older snapshot");
  await rig.on("node1", "umount -l /srv/vol; mount /srv/vol.img /srv/vol");
  await rig.waitForHealth("vol", "Protected");
  expect(await rig.onBoth("cat /srv/vol/file")).toEqual(["last", "last"]);
  await run("module stop vol");
});

test("files in an added directory wait for the operator to name the good copy", async () => {
  await rig.protect("grow");
  await run("module stop grow");
  await rig.on("node2", "mkdir /srv/uploads; echo only-copy >/srv/uploads/file");
  await rig.install("grow", { directories: ["/srv/grow", "/srv/uploads"] });
  await run("module start grow --no-wait");
  await blocked("grow", "node1", "node2 has files there");
  expect(await rig.on("node2", "cat /srv/uploads/file")).toBe("only-copy");
  await run("module start grow --data-from node1");
  await rig.waitForHealth("grow", "Protected");
  expect(await rig.on("node2", "grep -rlx only-copy /srv")).toContain("aside");
  await run("module stop grow");
});

test("after a power cut the good copy leads, and only a new disk is filled", async () => {
  const newDisk = "cd /srv; mkdir -p cut; mkfs.ext4 -qF cut.img 16M; mount cut.img cut";
  await rig.on("node1", newDisk);
  await rig.onBoth("mkdir /srv/check; touch /srv/check/marker");
  const service = 'boot="auto"';
  const rfs = '<rfs><replicated dir="/srv/check"><tocheck path="marker"/></replicated></rfs>';
  await rig.protect("cut", { service });
  await rig.protect("check", { service, rfs });
  await rig.on("node1", "echo kept >/srv/cut/file; sync /srv/cut/file /srv/cut");
  await Promise.all([rig.powerOff("node1"), rig.powerOff("node2")]);
  await Promise.all([rig.boot("node1", "rm /srv/check/marker"), rig.boot("node2")]);

  await blocked("cut", "node1", "is missing its disk");
  await blocked("check", "node1", "/srv/check/marker");
  for (const name of ["cut", "check"]) {
    await rig.waitForView(name, (view) => reportOf(view, "node2")?.state === "ALONE");
  }
  expect(await rig.on("node1", "ls -A /srv/cut")).toBe("");

  await rig.on("node1", `touch /srv/check/marker; ${newDisk.replaceAll("cut.img", "new.img")}`);
  for (const name of ["cut", "check"]) await rig.waitForHealth(name, "Protected");
  expect(await rig.onBoth("cat /srv/cut/file")).toEqual(["kept", "kept"]);
});
