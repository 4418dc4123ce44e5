import { expect, test } from "vitest";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { startGcp } from "../testing/start-gcp.ts";
import { linkTo } from "./links.ts";
import { HA_POLICY_GROUPS, PATHS } from "./two-vms.ts";

const gcp = startForEachTest(startGcp);

const endpoints = (path: string) => ({ networkEndpoints: [{ instance: linkTo(path) }] });

// BackendServiceHAPolicyLeader: "This network endpoint cannot be detached from the NEG specified in the
// haPolicy.leader.backendGroup until the leader is updated with another network endpoint".
test("a leader cannot be detached from its group", async () => {
  const detach = (group: string, path: string) =>
    gcp.change("POST", `${group}/detachNetworkEndpoints`, endpoints(path));
  expect(await detach(HA_POLICY_GROUPS[0], PATHS.node1)).toBe("resourceInUseByAnotherResource");
  expect(await detach(HA_POLICY_GROUPS[1], PATHS.node2)).toBe("done");
});
