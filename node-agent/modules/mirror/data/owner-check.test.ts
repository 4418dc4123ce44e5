import { expect, test } from "vitest";
import { systemAccounts } from "../../../platform/accounts.ts";
import { ProblemList } from "../../../platform/reports/problem-list.ts";
import { OwnerCheck } from "./owner-check.ts";

test("accounts that differ or are missing are reported until they match", async () => {
  const problems = new ProblemList(() => undefined);
  const check = new OwnerCheck({
    accounts: systemAccounts,
    directories: [],
    moduleId: "shop",
    isPrimary: () => false,
    nodeId: "node2",
    peerId: "node1",
    problems,
    settledState: () => null,
    publish: () => undefined,
  });
  await check.compare([
    { kind: "gid", id: 7, name: "root" },
    { kind: "uid", id: 1501, name: "no-such-user" },
  ]);
  expect(problems.all[0]?.text).toContain("group root has gid 7 on node1 but 0 on node2");
  expect(problems.all[0]?.text).toContain("uid 1501 on node1 but does not exist on node2");
  await check.compare([{ kind: "gid", id: 0, name: "root" }]);
  expect(problems.all).toEqual([]);
});
