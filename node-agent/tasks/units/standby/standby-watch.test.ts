import { expect, test, vi } from "vitest";
import type { ModuleState } from "#model/states/lifecycle.ts";
import type { Manifest } from "#model/units/standby/manifest.ts";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { moduleConfig } from "../../../modules/lifecycle/testing/test-config.ts";
import type { HostedMirror } from "../../../modules/mirror/hosted-mirror.ts";
import { StandbyRecords } from "./standby-record.ts";
import type { SyncNode } from "./standby-sync.ts";
import { StandbyWatch } from "./standby-watch.ts";

test.each([
  ["another node", "node1", "node3", "ALONE"],
  ["this node", "node3", "node4", "SECOND"],
] as const)(
  "the first claim of cron jobs ignores that %s was primary before an uninstall",
  async (_, earlier, primary, state) => {
    const module = {
      durable: { epoch: 7, nodeId: "node3", primary: earlier as string },
      here: { role: "none" },
      target: { state: "WAIT" },
      service: { view: { state: "WAIT" as ModuleState } },
    };
    const installed = { moduleId: "shop", config: moduleConfig({}) };
    const mirror = { installed, module, watched: { peering: {} } } as unknown as HostedMirror;
    const node = { records: new StandbyRecords(folderForTest("watch-")) } as SyncNode;
    const watch = new StandbyWatch(mirror, node, () => undefined);
    const claim = vi.spyOn(watch.jobs, "claim").mockResolvedValue([]);
    vi.spyOn(watch.jobs, "problems").mockReturnValue([]);
    watch.followRole();
    await watch.check((work) => work());
    module.durable.primary = primary;
    module.service.view.state = state;
    watch.followRole();
    await expect.poll(() => claim.mock.calls).not.toEqual([]);
    expect(claim.mock.calls[0]?.[1]).toBe(primary === "node3");
  },
);

test("the standby's own jobs pause from the start of a takeover until the node is in sync again", () => {
  const module = {
    durable: { epoch: 7, nodeId: "node2", primary: "node1" },
    here: { role: "secondary" },
    service: { view: { state: "SECOND" } },
    target: { state: "SECOND", isReady: true },
  };
  const installed = { moduleId: "shop", config: moduleConfig({}) };
  const mirror = { installed, module, watched: { peering: {} } } as unknown as HostedMirror;
  const records = { read: () => ({ peerMachine: "m" }) };
  const watch = new StandbyWatch(mirror, { records } as unknown as SyncNode, () => undefined);
  vi.spyOn(watch.jobs, "claim").mockResolvedValue([]);
  const setPaused = vi.spyOn(watch.jobs.paused, "setPaused");
  const pauses = [
    ["secondary", "node1", "SECOND"],
    ["primary", "node1", "WAIT"],
    ["primary", "node2", "ALONE"],
    ["none", "node1", "WAIT"],
    ["secondary", "node1", "SECOND", "resyncing"],
    ["secondary", "node1", "SECOND"],
  ].map(([role = "", primary = "", state = "", resync]) => {
    [module.here.role, module.durable.primary, module.service.view.state] = [role, primary, state];
    module.target = { state, isReady: resync === undefined };
    mirror.onDecided();
    return setPaused.mock.lastCall?.[0];
  });
  expect(pauses).toEqual([false, true, true, true, true, false]);
});

test("an outdated standby stays outdated after a restart of its agent", async () => {
  const module = { service: { view: { state: "SECOND" } } };
  const installed = { moduleId: "shop", config: moduleConfig({}) };
  const mirror = { installed, module, watched: { peering: {} } } as unknown as HostedMirror;
  const folder = folderForTest("watch-");
  const start = () =>
    new StandbyWatch(mirror, { records: new StandbyRecords(folder) } as SyncNode, () => undefined);
  const watch = start();
  expect(watch.problems).toMatchObject([{ code: "systemDiffers" }]);
  vi.spyOn(watch.sync.comparison, "compare").mockResolvedValue([
    { kind: "image", name: "a", path: "/a", reason: "missing", scope: "application", text: "a" },
  ]);
  await watch.compare({} as Manifest);
  expect(start().problems).toMatchObject([{ code: "standbyDiffers" }]);
});
