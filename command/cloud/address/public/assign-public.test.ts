import { beforeEach, expect, test, vi } from "vitest";
import type { Session } from "../../../shared/session.ts";
import type { Addresses } from "../addresses.ts";
import { giveBack } from "./assign-public.ts";
import * as awsIps from "./aws-ips.ts";

/** The address of each VM. A deleted VM is absent. */
let held: Record<string, string | null>;
let calls: string[];
/** The call that the cloud refuses. */
let refused: string;

function call(text: string, machine: string, id: string | null): void {
  const isTaken = id !== null && Object.values(held).includes(id);
  if (text === refused || isTaken) throw new Error(`refused ${text}`);
  calls.push(text);
  held[machine] = id;
}

beforeEach(() => {
  [calls, refused] = [[], ""];
  vi.spyOn(awsIps, "publicIpApi").mockReturnValue({
    async addressOf({ machine }) {
      const id = held[machine];
      return id == null ? id : { id };
    },
    detach: async ({ machine }) => call(`${machine} -`, machine, null),
    attach: async ({ machine }, { id = "" }) => call(`${machine} +${id}`, machine, id),
  });
});

function stateWith(second: string): Addresses {
  const nodes = {
    node1: { machine: "vm1", before: { id: "shop" }, own: { id: "new" } },
    node2: { machine: second, before: { id: second }, own: { id: second } },
  };
  return {
    cloud: "aws",
    nodes: Object.entries(nodes).map(([id, { machine }]) => ({ id, machine })),
    modules: [{ publicAddress: { address: { id: "shop" }, nodes } }],
  } as never;
}

const undo = (next: Addresses | null = null): Promise<void> =>
  giveBack({} as Session, stateWith("vm2"), next);

test.each([
  ["no failover", { vm1: "shop", vm2: "vm2" }, null, []],
  [
    "a failover",
    { vm1: "new", vm2: "shop" },
    null,
    ["vm1 -", "vm1 +new", "vm1 -", "vm2 -", "vm1 +shop", "vm2 +vm2"],
  ],
  ["an interrupted undo", { vm1: null, vm2: null }, null, ["vm1 +shop", "vm2 +vm2"]],
  ["the operator's change", { vm1: "other", vm2: "vm2" }, null, []],
  ["a VM's deletion", { vm2: "shop" }, null, ["vm2 -", "vm2 +vm2"]],
  ["a failover and an update", { vm1: "new", vm2: "shop" }, stateWith("vm2"), []],
  ["a VM's replacement", { vm1: "new", vm2: "shop" }, stateWith("vm3"), ["vm2 -", "vm2 +vm2"]],
])("after %s, only the needed addresses are given back", async (_, before, next, expected) => {
  held = { ...before };
  await undo(next);
  expect(calls).toEqual(expected);
});

test.each([
  ["vm1 -", { vm1: "new", vm2: "shop" }],
  ["vm1 +new", { vm1: null, vm2: "shop" }],
  ["vm2 -", { vm1: "new", vm2: "shop" }],
  ["vm1 +shop", { vm1: "new", vm2: "vm2" }],
  ["vm2 +vm2", { vm1: "shop", vm2: null }],
])("if the cloud refuses %j, the undo fails, and a repetition finishes it", async (text, left) => {
  [held, refused] = [{ vm1: "new", vm2: "shop" }, text];
  await expect(undo()).rejects.toThrow(`refused ${text}`);
  expect(held).toEqual(left);
  refused = "";
  await undo();
  expect(held).toEqual({ vm1: "shop", vm2: "vm2" });
});
