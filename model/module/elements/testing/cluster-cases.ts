import type { ClusterConfig } from "../../config.ts";
import { type ElementCase, optionalCase, requiredCase } from "./case.ts";

const NODES = '<node name="a" addr="192.0.2.1"/><node name="b" addr="192.0.2.2"/>';

export const CLUSTER_CASES: Readonly<Record<string, ElementCase<ClusterConfig>>> = {
  cluster: {
    wrap: (attributes) =>
      `<cluster${attributes}><lans><lan name="l">${NODES}</lan></lans></cluster>`,
    base: {},
    pick: (config) => config,
    attributes: {},
  },
  "cluster/lans": {
    wrap: (attributes) =>
      `<cluster><lans${attributes}><lan name="l">${NODES}</lan></lans></cluster>`,
    base: {},
    pick: (config) => config,
    attributes: {
      port: optionalCase("port", "4900", 4900, 4800),
      pulse: optionalCase("pulseMs", "1s", 1000, 100),
      mlost_count: optionalCase("masterLostCount", "30", 30, 20),
      slost_count: optionalCase("slaveLostCount", "15", 15, 10),
    },
  },
  "cluster/lans/lan": {
    wrap: (attributes) =>
      `<cluster><lans><lan name="l">${NODES}</lan><lan${attributes}>${NODES}</lan></lans></cluster>`,
    base: { name: "m" },
    pick: ({ lans }) => lans[1],
    attributes: {
      name: requiredCase("name", "private", "private"),
      command: optionalCase("isCommand", "on", true, false),
      console: optionalCase(null, "on", null, null),
      framework: optionalCase(null, "on", null, null),
      connect: optionalCase(null, "on", null, null),
    },
  },
  "cluster/lans/lan/node": {
    wrap: (attributes) =>
      `<cluster><lans><lan name="l">${NODES}<node${attributes}/></lan></lans></cluster>`,
    base: { name: "c", addr: "192.0.2.3" },
    pick: ({ lans }) => lans[0]?.nodes[2],
    attributes: {
      name: requiredCase("name", "node3", "node3"),
      addr: requiredCase("addr", "[2001:DB8::3]", "2001:db8::3"),
      laddr: optionalCase("localAddr", "10.0.0.3", "10.0.0.3", null),
    },
  },
};
