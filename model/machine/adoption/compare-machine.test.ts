import { expect, test } from "vitest";
import { listener, systemUnit } from "../../testing/machine-plan.ts";
import { compareMachine, type MachineState, unitsToExpect } from "./compare-machine.ts";
import { divideUnits } from "./divide-units.ts";
import { findGuests } from "./left-behind.ts";

const before = { ports: [80], running: ["app.service", "setup.service"] };
const workload = {
  active: ["app.service"],
  startable: ["backup.service"],
  udpPorts: [514],
  containers: [
    { name: "db", image: "postgres" },
    { name: "eager_bell", image: "redis" },
  ],
};
const states = (state: string, subState: string): MachineState["units"] => [
  { unit: "app.service", state, subState },
  ...["setup", "backup"].map((name) => {
    return { unit: `${name}.service`, state: "inactive", subState: "dead" };
  }),
];
const complete: MachineState = {
  ports: [80],
  udpPorts: [514],
  units: states("active", "running"),
  unstartable: ["setup.service"],
  containers: [
    { name: "db", image: "postgres" },
    { name: "calm_wu", image: "redis" },
  ],
};

test.each<[string, string, Partial<MachineState>]>([
  ["done", "listens on TCP 80", {}],
  ["wait", "nothing listens on TCP 80", { ports: [] }],
  ["wait", "nothing listens on UDP 514", { udpPorts: [] }],
  ["wait", "app.service does not run", { units: states("inactive", "dead") }],
  ["wait", "app.service does not run", { units: [] }],
  ["wait", "app.service keeps restarting", { units: states("activating", "auto-restart") }],
  ["wait", "prevents the start of backup.service", { unstartable: ["backup.service"] }],
  ["wait", "the container eager_bell.", { containers: complete.containers.slice(0, 1) }],
  ["failed", "app.service failed", { units: states("failed", "failed") }],
  [
    "failed",
    "prevents the start of app.service",
    { units: states("inactive", "dead"), unstartable: ["app.service"] },
  ],
])("the check is %s with the text %j", (kind, text, change) => {
  expect(compareMachine(before, { ...complete, ...change }, workload)).toMatchObject({
    kind,
    text: expect.stringContaining(text),
  });
});

test("every unit that has failed or keeps restarting is a culprit", () => {
  const units = [
    { unit: "app.service", state: "activating", subState: "auto-restart" },
    { unit: "setup.service", state: "failed", subState: "failed" },
  ];
  expect(compareMachine(before, { ...complete, units }, workload).culprits).toEqual([
    "setup.service",
    "app.service",
  ]);
});

test("daemons and triggers must be active, and the operator's other units must be able to start", () => {
  const units = [
    systemUnit("worker.service"),
    systemUnit("binfmt-support.service"),
    systemUnit("api.socket", { triggers: ["api.service"] }),
    systemUnit("api.service"),
    systemUnit("backup.timer", { triggers: ["backup.service"] }),
    systemUnit("backup.service", { isRunning: false, isLocal: true }),
    systemUnit("rpcbind.service"),
  ];
  const listeners = [listener("worker.service", 514), listener("rpcbind.service", 871)].map(
    (one) => ({ ...one, protocol: "udp" as const }),
  );
  const busy = new Set(["worker.service", "api.service"]);
  expect(unitsToExpect(divideUnits({ units, listeners }, []), busy)).toEqual({
    active: ["worker.service", "api.socket", "backup.timer"],
    startable: ["api.service", "backup.service"],
    udpPorts: [514],
  });
});

test("a unit's guests have detached from it, listen, or keep its one-time job waiting", () => {
  const processes = ["1 agent", "10 agent", "10 sh", "12 node", "1 worker", "1 dhclient"].map(
    (line, index) => {
      const [parent, name = ""] = line.split(" ");
      return { id: 10 + index, parentId: Number(parent), name };
    },
  );
  const guests = (isOneshot: boolean): string[] =>
    findGuests({ unit: "cloud.service", mainId: 10, isOneshot }, processes, new Set([11, 13])).map(
      ({ name }) => name,
    );
  expect(guests(false)).toEqual(["node", "worker"]);
  expect(guests(true)).toEqual(["agent", "sh", "node", "worker"]);
});
