/** A missing, replaced, emptied or added directory never destroys the up-to-date copy. */

// @module-tag extra
import { beforeAll, expect, test } from "vitest";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { followRemedy } from "../../site/remedy.ts";
import { LOOP_DEVICES } from "../../site/site.ts";
import { useSite } from "../../site/use-site.ts";

const site = useSite({ controlPlane: "lambda" });
beforeAll(async () => void (await site.on("node1", LOOP_DEVICES)));

const reportOf = (view: ModuleView, node: string) =>
  view.nodes.find(({ nodeId }) => nodeId === node)?.report;

/** Waits until the node reports WAIT with this reason. */
const waitUntilBlocked = (name: string, node: string, reason: string): Promise<ModuleView> =>
  site.waitForView(name, (view) => {
    const report = reportOf(view, node);
    return report?.state === "WAIT" && report.why.includes(reason);
  });

const waitUntilDown = (name: string, reason: string): Promise<ModuleView> =>
  site.waitForView(name, ({ health, why }) => health === "Down" && why.includes(reason));

/** A secondary that stops on its own leaves the in-sync set. */
async function stopWithOnlyCopy(name: string): Promise<void> {
  await site.cli(`module stop ${name} --node node2`);
  await site.cli(`module stop ${name}`);
}

test("an emptied primary does not erase the other copy, which can be forced to be primary", async () => {
  await site.protect("gone");
  await site.on("node1", "echo kept >/srv/gone/file; touch /srv/gone/.hidden");
  await stopWithOnlyCopy("gone");
  await site.on("node1", "rm -rf /srv/gone/*");
  await site.cli("module start gone --no-wait");
  await waitUntilDown("gone", "/srv/gone was emptied");
  await followRemedy(site, /gone was emptied/, { fill: { NODE: "node2" } });
  await site.waitForHealth("gone", "Protected");
  expect(await site.onNodes("cat /srv/gone/file")).toEqual(["kept", "kept"]);
  await site.cli("module stop gone");
});

test("the only current copy waits for its disk, rejects a snapshot, and resumes", async () => {
  await site.on("node1", "cd /srv; mkdir vol; mkfs.ext4 -q vol.img 16M; mount vol.img vol");
  await site.protect("vol", { scripts: { stop_prim: "echo last >/srv/vol/file" } });
  await site.on("node1", "cp /srv/vol.img /srv/old.img");
  await stopWithOnlyCopy("vol");
  await site.on("node1", "umount /srv/vol");
  await site.cli("module start vol --no-wait");
  await waitUntilDown("vol", "nothing is mounted at /srv/vol");
  await site.on("node1", "mount /srv/old.img /srv/vol");
  await waitUntilDown("vol", "older snapshot");
  await site.on("node1", "umount -l /srv/vol; mount /srv/vol.img /srv/vol");
  await site.waitForHealth("vol", "Protected");
  expect(await site.onNodes("cat /srv/vol/file")).toEqual(["last", "last"]);
  await site.cli("module stop vol");
});

test("if a newly replicated directory has files on the secondary, the start waits for --data-from", async () => {
  await site.protect("grow");
  await site.cli("module stop grow");
  await site.on("node2", "mkdir /srv/uploads; echo only-copy >/srv/uploads/file");
  await site.install("grow", { directories: ["/srv/grow", "/srv/uploads"] });
  await site.cli("module start grow --no-wait");
  await waitUntilBlocked("grow", "node1", "node2 has files there");
  expect(await site.on("node2", "cat /srv/uploads/file")).toBe("only-copy");
  await followRemedy(site, /^grow@node2: .* has files/);
  await site.waitForHealth("grow", "Protected");
  expect(await site.on("node2", "grep -rlx only-copy /srv /var/lib/mirrorfarm/modules")).toContain(
    "aside",
  );
});

test("a restart takes an added directory from the serving node, and sets the other's files aside", async () => {
  await site.onNodes("mkdir /srv/extra; hostname >/srv/extra/file");
  await site.install("grow", { directories: ["/srv/grow", "/srv/uploads", "/srv/extra"] });
  await site.cli("module restart grow");
  await site.waitForHealth("grow", "Protected");
  const [own, copy] = await site.onNodes("cat /srv/extra/file");
  expect([own, copy]).toEqual([await site.on("node1", "hostname"), own]);
  const setAside = `grep -rlx "$(hostname)" /srv /var/lib/mirrorfarm/modules`;
  expect(await site.on("node2", setAside)).toContain("aside");
  await site.cli("module stop grow");
});

test("after a power cut a node without its disk waits, its peer serves, and a new disk is resynced", async () => {
  const newDisk = "cd /srv; mkdir -p cut; mkfs.ext4 -qF cut.img 16M; mount cut.img cut";
  await site.on("node1", newDisk);
  await site.disableAgent("node1");
  await site.onNodes("mkdir /srv/check; touch /srv/check/marker");
  const service = 'boot="auto"';
  const rfs = '<rfs><replicated dir="/srv/check"><tocheck path="marker"/></replicated></rfs>';
  await site.protect("cut", { service });
  await site.protect("check", { service, rfs });
  await site.on("node1", "echo kept >/srv/cut/file; sync /srv/cut/file /srv/cut");
  await site.powerOff("node1", "node2");
  await Promise.all([
    site.bootWith("node1", `${LOOP_DEVICES}; rm /srv/check/marker`),
    site.boot("node2"),
  ]);

  await waitUntilBlocked("cut", "node1", "is missing its disk");
  await waitUntilBlocked("check", "node1", "/srv/check/marker");
  for (const name of ["cut", "check"]) {
    await site.waitForView(name, (view) => reportOf(view, "node2")?.state === "ALONE");
  }
  expect(await site.on("node1", "ls -A /srv/cut")).toBe("");

  await site.on("node1", `touch /srv/check/marker; ${newDisk.replaceAll("cut.img", "new.img")}`);
  for (const name of ["cut", "check"]) await site.waitForHealth(name, "Protected");
  expect(await site.onNodes("cat /srv/cut/file")).toEqual(["kept", "kept"]);
});

test("a replacement machine rejects a snapshot of the last primary's disk, but accepts the original disk", async () => {
  await site.on("node1", "cd /srv; mkdir lone; mkfs.ext4 -q lone.img 16M; mount lone.img lone");
  await site.protect("lone", { scripts: { stop_prim: "echo last >/srv/lone/file" } });
  await site.cli("module stop lone --node node2");
  await site.on("node1", "cp /srv/lone.img /srv/snapshot.img; systemctl stop mirrorfarm");
  await site.on(
    "node1",
    "rm -r /var/lib/mirrorfarm; cd /srv; umount lone; mount snapshot.img lone",
  );
  const replaced = await site.cli("node replace node1 --yes --confirm node1 2>&1");
  expect(replaced).toContain("may still be serving");
  await site.join(replaced);
  await waitUntilBlocked("lone", "node1", "older snapshot");
  await waitUntilDown("lone", "newer copy");
  await site.on("node1", "umount -l /srv/lone; mount /srv/lone.img /srv/lone");
  await site.cli("module start lone --no-wait");
  await site.waitForHealth("lone", "Protected");
  expect(await site.onNodes("cat /srv/lone/file")).toEqual(["last", "last"]);
});
