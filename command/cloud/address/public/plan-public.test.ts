import { expect, test } from "vitest";
import type { Addresses, Placement, PublicAddress } from "../addresses.ts";
import type { Firewall } from "../own-firewall.ts";
import { decidePublicAddress, type Exposure, type PublicFacts } from "./plan-public.ts";

const placement = (cloud: string, second = "vm2"): Placement =>
  ({
    ...{ cloud, account: "account", ranges: ["10.0.0.0/16"] },
    nodes: ["vm1", second].map((machine, index) => ({ id: `node${index + 1}`, machine })),
  }) as Placement;
const open = (...sources: string[]): Firewall => [[{ isDenial: false, ports: ["*"], sources }]];
const both = <T>(first: T, second = first): Map<string, T> =>
  new Map(Object.entries({ node1: first, node2: second }));

const [FIRST, SECOND] = [1, 2].map((n) => ({ id: `ip${n}`, host: `198.51.100.${n}` }));
const having = (current?: Exposure["current"]): Exposure => ({ current, needsOwn: true });
const FIXED = having({ host: "198.51.100.1", whyFixed: "it is no Elastic IP" });
const NEW = { name: expect.stringMatching(/^project-/) };
const FACTS: PublicFacts = {
  ...{ name: "project", module: "shop", placement: placement("aws"), earlier: [], views: [] },
  ...{ controlPlane: {}, awsIssuer: undefined, holder: "node1", ports: [22, 443], usedPorts: [] },
  ...{ acceptsNewAddress: false, isUntranslated: false },
  exposures: both(having(FIRST), having(SECOND)),
  firewalls: both(open("0.0.0.0/0")),
};
const decide = (changes: Partial<PublicFacts> = {}) =>
  decidePublicAddress({ ...FACTS, ...changes });
const stateWith = (name: string): Addresses[] => [
  { modules: [{ name, ports: [], publicAddress: Object(decide()).publicAddress }] } as never,
];

test("the holder gets a new address of its own, and the other node keeps its address", () => {
  expect(decide()).toMatchObject({
    kind: "adopted",
    ports: [443],
    publicAddress: {
      address: FIRST,
      nodes: { node1: { before: FIRST, own: NEW }, node2: { before: SECOND, own: SECOND } },
    },
  });
});

test.each<[string, Partial<PublicFacts>, string]>([
  ["the node has no address", { exposures: both(having(), having(SECOND)) }, "none"],
  ["only SSH is open", { ports: [22] }, "unused"],
  ["only private ranges are admitted", { firewalls: both(open("10.0.0.0/8", "sg-1")) }, "unused"],
  ["only health checks are admitted", { firewalls: both(open("35.191.0.0/16")) }, "unused"],
  ["the VM has no security group", { firewalls: both([]) }, "unused"],
  ["one office is admitted", { firewalls: both(open("203.0.113.0/24")) }, "adopted"],
  ["clients pass a prefix list", { firewalls: both(open("pl-1")), usedPorts: [80] }, "adopted"],
])("if %s, the decision is right", (_, changes, kind) => {
  expect(decide(changes).kind).toBe(kind);
});

const hindrance = { cause: "no gateway", remedy: "" };

test.each<[string, Partial<PublicFacts>]>([
  ["follows wiki", { earlier: stateWith("wiki") }],
  ["node2 runs 0.6.0", { views: [{ id: "node2", agentVersion: "0.6.0" }] }],
  ["Azure does not trust", { placement: placement("azure"), controlPlane: { account: "1" } }],
  ["no gateway", { exposures: both(having(FIRST), { needsOwn: true, hindrance }) }],
  ["rules of node2", { firewalls: both(open("0.0.0.0/0"), open("203.0.113.0/24")) }],
  ["leads into the machine", { isUntranslated: true }],
])("with the cause %j, the address stays, and a new one is refused", (cause, changes) => {
  expect(decide(changes)).toMatchObject({ kind: "stays", cause: expect.stringContaining(cause) });
  expect(() => decide({ ...changes, acceptsNewAddress: true })).toThrow(cause);
});

test("an address that cannot move is replaced only on request", () => {
  expect(decide({ exposures: both(FIXED) })).toMatchObject({
    kind: "stays",
    remedy: expect.stringContaining("--accept new-address"),
  });
  expect(decide({ exposures: both(FIXED), acceptsNewAddress: true })).toMatchObject({
    publicAddress: { address: NEW, nodes: { node1: { before: undefined, own: NEW } } },
  });
  expect(decide({ acceptsNewAddress: true })).toMatchObject({ publicAddress: { address: FIRST } });
});

test("on Google Cloud, an ephemeral address is reserved, and a node without one gets none", () => {
  const exposures = both(having({ host: "198.51.100.1" }), { needsOwn: false });
  expect(decide({ placement: placement("gcp"), exposures })).toMatchObject({
    publicAddress: { address: { isEphemeral: true }, nodes: { node2: { own: undefined } } },
  });
});

test("after a failover, an update keeps the recorded addresses, and reads only a new VM", () => {
  const earlier = stateWith("shop");
  const exposures = both(having({ id: "own", host: "198.51.100.9" }), having(FIRST));
  expect(Object(decide({ earlier, exposures })).publicAddress).toEqual(
    Object(decide()).publicAddress,
  );
  expect(
    decide({ earlier, exposures: both(having()), placement: placement("aws", "vm3") }),
  ).toMatchObject({
    publicAddress: { nodes: { node1: { before: FIRST }, node2: { machine: "vm3", own: NEW } } },
  });
});

/** The plan after vm3, which has `current`, has replaced the VM of node2. */
function replacing(saved: PublicAddress, current: Exposure["current"]): PublicAddress["nodes"] {
  const earlier = [{ modules: [{ name: "shop", ports: [], publicAddress: saved }] } as never];
  const exposures = both(having(), having(current));
  return Object(decide({ earlier, exposures, placement: placement("aws", "vm3") })).publicAddress
    .nodes;
}

const CREATED = { name: "project-node2", id: "ip3", host: "198.51.100.3" };
const SAVED: PublicAddress = {
  address: { ...FIRST },
  nodes: {
    node1: { machine: "vm1", before: FIRST, own: { name: "project-node1", id: "ip4" } },
    node2: { machine: "vm2", own: CREATED },
  },
};

test("the project keeps its address that the operator has moved to a node's new VM", () => {
  const { id, host } = CREATED;
  expect(replacing(SAVED, { id, host })["node2"]).toEqual({ machine: "vm3", own: CREATED });
});

test.each([
  ["the module's address", FIRST],
  ["the own address of node1", { id: "ip4", host: "198.51.100.4" }],
])("a new VM that has %s does not keep it in the undo", (_, current) => {
  const { node2 } = replacing(SAVED, current);
  expect(node2).toEqual({ machine: "vm3", own: NEW });
  expect(node2?.own?.id).toBeUndefined();
});

test("a VM that replaces the first holder, and has its address, keeps it in the undo", () => {
  const nodes = { node1: { machine: "vm1" }, node2: { machine: "vm2", before: FIRST } };
  expect(replacing({ ...SAVED, nodes }, FIRST)["node2"]).toMatchObject({ before: FIRST, own: NEW });
});
