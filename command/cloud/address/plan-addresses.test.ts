import { expect, test } from "vitest";
import type { AddressRequest } from "./options.ts";
import { type AddressFacts, planAddresses } from "./plan-addresses.ts";

test("in a project whose code has one list of clients, a module's clients do not reach another module", () => {
  const nodes = [1, 2].map((n) => ({ id: `n${n}`, address: `10.0.0.${n}`, network: "vpc" }));
  const placement = { cloud: "aws", nodes, ranges: ["10.0.0.0/16"], routeTables: [] };
  const modules = [{ name: "db", ports: [5432] }];
  const applied = { ...placement, clients: ["10.0.1.5/32"], modules };
  const facts = { placement, applied, earlier: [applied], outdatedCode: "app.cjs" };
  const request: AddressRequest = { ports: undefined, clients: ["10.0.0.0/16"] };
  const own = new Map([[80, ["10.0.0.0/16"]]]);
  const plan = () =>
    planAddresses(facts as unknown as AddressFacts, { name: "web", ports: [80] }, own, request);
  expect(plan).toThrow("gives all ports the same ranges of clients");
});
