/** Faults that set wrong wall clocks, or advance all clocks until certificates expire. */
import { steppableEnvironment } from "../../../lab/wall-clock.ts";
import type { Site } from "../../../site/site.ts";
import { type DependencyFault, EVENTS, type Setting } from "./dependency-fault.ts";
import { controlPlane } from "./network-faults.ts";
import { agentSetting } from "./settings.ts";

const OFFSET_FILE = "/etc/wall-clock";
const SERVER_CONF = "/etc/mirrorfarm/server.conf";
const MACHINES = ["control", "node1", "node2"];
const variables = Object.entries(steppableEnvironment(OFFSET_FILE)).map((pair) => pair.join("="));
const APPEND = `echo '${variables.join("\n")}' >>`;
const AGENT_CLOCKS = agentSetting(APPEND);

/** The total length of the simulated outages so far, which all clocks include. */
let elapsedDays = 0;

async function setClocks(site: Site, machines: readonly string[], errorDays = 0): Promise<void> {
  const script = `printf %+dd ${elapsedDays + errorDays} >${OFFSET_FILE}.new
    mv ${OFFSET_FILE}{.new,}; sync -f /srv`;
  await Promise.all(machines.map((name) => site.on(name, script)));
}

const CLOCKS: Setting = {
  async apply(site) {
    await setClocks(site, MACHINES);
    await site.on("control", `cp ${SERVER_CONF}{,.saved}; ${APPEND} ${SERVER_CONF}`);
    await AGENT_CLOCKS.apply(site);
    await controlPlane({ site }, "restart");
  },
  async revert(site) {
    await site.on("control", `mv ${SERVER_CONF}{.saved,}`);
    await AGENT_CLOCKS.revert(site);
    await controlPlane({ site }, "restart");
  },
};

/** The restart ends the open connections, whose certificates are not checked again. */
const wrongClock = (name: string, errorDays: number, machine?: string): DependencyFault => ({
  name,
  setting: CLOCKS,
  async inject(testCase) {
    await setClocks(testCase.site, [machine ?? testCase.node], errorDays);
    await controlPlane(testCase, "restart");
  },
  repair: ({ site, node }) => setClocks(site, [machine ?? node]),
  statusMessage: /clock is .* the control plane's/,
});

const outage = (name: string, days: number): DependencyFault => ({
  name,
  setting: CLOCKS,
  async inject(testCase) {
    await controlPlane(testCase, "stop");
    elapsedDays += days;
    await setClocks(testCase.site, MACHINES);
  },
  repair: (testCase) => controlPlane(testCase, "start"),
  statusMessage: /TLS certificate expired/,
  isMessageLocal: true,
  // A node that loses both other voters has no quorum.
  waitsForRepair: ["secondary lost", "primary lost"],
});

export const CLOCK_FAULTS: readonly DependencyFault[] = [
  // This case comes first, so that later cases replace its future-dated certificates before the expiry cases.
  wrongClock("control plane's clock a year ahead", 365, "control"),
  wrongClock("clock 3 days behind", -3),
  wrongClock("clock 20 years ahead", 7305),
  {
    ...outage("node certificates expired", 30),
    events: [...EVENTS, "secondary rebooted"],
    releaseEvents: ["secondary rebooted"],
  },
  { ...outage("CA certificate expired", 4000), events: ["agent reloaded", "primary lost"] },
];
