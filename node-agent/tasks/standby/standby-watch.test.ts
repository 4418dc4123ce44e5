import { expect, test, vi } from "vitest";
import type { ModuleState } from "#model/states/lifecycle.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { moduleConfig } from "../../modules/lifecycle/testing/test-config.ts";
import type { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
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
      service: { view: { state: "WAIT" as ModuleState } },
    };
    const installed = { moduleId: "shop", config: moduleConfig({}) };
    const mirror = { installed, module, watched: { peering: {} } } as unknown as HostedMirror;
    const node = { records: new StandbyRecords(folderForTest("watch-")) } as SyncNode;
    const watch = new StandbyWatch(mirror, node, () => undefined);
    const claim = vi.spyOn(watch.jobs, "claim").mockResolvedValue([]);
    vi.spyOn(watch.jobs, "problems").mockResolvedValue([]);
    watch.followRole();
    await watch.check((work) => work());
    module.durable.primary = primary;
    module.service.view.state = state;
    watch.followRole();
    await vi.waitFor(() => expect(claim).toHaveBeenCalled());
    expect(claim.mock.calls[0]?.[1]).toBe(primary === "node3");
  },
);
