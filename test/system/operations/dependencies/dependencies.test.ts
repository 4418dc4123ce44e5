/**
 * Each fault breaks something that a node depends on. A node is then lost or an agent reloads, and the
 * application's client must see what it would see without the fault.
 */

import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { longUnless, PART } from "#model/testing/length.ts";
import { canStepClocks } from "../../../lab/wall-clock.ts";
import { lacking } from "../../../setup/needs.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { Application, DATA_DISK, MODULE } from "./application.ts";
import { CLOCK_FAULTS } from "./clock-faults.ts";
import {
  type DependencyFault,
  EVENTS,
  type Event,
  type Setting,
  type TestCase,
} from "./dependency-fault.ts";
import { TRIGGERS, waitForState } from "./events.ts";
import { MACHINE_FAULTS } from "./machine-faults.ts";
import { NETWORK_FAULTS } from "./network-faults.ts";
import { OVERLOAD_FAULTS } from "./overload-faults.ts";
import { STATE_DISK_FAULTS } from "./state-disk-faults.ts";

// This process would reject a console certificate from the future.
const site = useSite({ disks: [DATA_DISK], server: "--no-tls" });
let setting: Setting | undefined;
let application: Application;

beforeAll(async () => {
  application = new Application(site);
  await application.start();
});

async function protectedPair(): Promise<{ primary: string; secondary: string }> {
  const { nodes } = await site.waitForHealth(MODULE, "Protected");
  const nodeIn = (state: string): string =>
    nodes.find(({ report }) => report?.state === state)?.nodeId ?? "";
  await application.expectServing(nodeIn("PRIM"));
  return { primary: nodeIn("PRIM"), secondary: nodeIn("SECOND") };
}

const status = (fault: DependencyFault, { node }: TestCase): Promise<string> =>
  fault.isMessageLocal ? site.on(node, "mirrorfarm --local status") : site.cli("status");

async function changeSetting(next: Setting | undefined): Promise<void> {
  if (next === setting) return;
  await setting?.revert(site);
  await protectedPair();
  setting = next;
  await next?.apply(site);
}

async function runCase(fault: DependencyFault, event: Event): Promise<void> {
  await changeSetting(fault.setting);
  const { primary, secondary } = await protectedPair();
  const isFailover = event === "primary lost";
  const [node, peer] = isFailover ? [secondary, primary] : [primary, secondary];
  const testCase: TestCase = { site, event, node, peer };
  const starts = await application.starts();
  onTestFinished(async () => void (await fault.cleanUp?.(testCase)));
  try {
    await fault.inject(testCase);
    await application.expectServing(primary);
    await TRIGGERS[event](testCase);
    if (fault.statusMessage !== null)
      await eventually(() => status(fault, testCase)).toMatch(fault.statusMessage);
    if (!fault.waitsForRepair?.includes(event)) await application.expectServing(node);
  } catch (error) {
    console.log((await site.tryOn(node, "mirrorfarm --local status")).stdout);
    throw error;
  } finally {
    await fault.repair(testCase);
    await application.expectServing(node).finally(() => site.boot(peer));
  }
  await waitForState(site, peer, "SECOND");
  await site.module(MODULE).waitForStates({ [node]: "PRIM", [peer]: "SECOND" });
  await protectedPair();
  expect((await application.starts()).slice(starts.length)).toEqual(isFailover ? [node] : []);
  if (fault.statusMessage !== null)
    await eventually(() => status(fault, testCase)).not.toMatch(fault.statusMessage);
}

const isInRelease = ({ releaseEvents = [] }: DependencyFault, event: Event): boolean =>
  event === "primary lost" || releaseEvents.includes(event);

const needs = lacking("libfaketime", canStepClocks ? null : "sudo apt-get install libfaketime");

// The clock faults run last, because they leave the site years in the future.
for (const [kind, faults] of Object.entries({
  machine: MACHINE_FAULTS,
  network: NETWORK_FAULTS,
  "overload (runs alone)": OVERLOAD_FAULTS,
  "state disk": STATE_DISK_FAULTS,
  [`time${needs}`]: CLOCK_FAULTS,
})) {
  describe.runIf(faults !== CLOCK_FAULTS || canStepClocks)(kind, () => {
    for (const fault of faults) {
      const { name, coreEvent } = fault;
      if (coreEvent) test(`${name}, ${coreEvent}`, () => runCase(fault, coreEvent));
    }
    describe("matrix", PART, () => {
      for (const fault of faults)
        for (const event of fault.events ?? EVENTS)
          if (event !== fault.coreEvent)
            test(`${fault.name}, ${event}`, longUnless(isInRelease(fault, event)), () =>
              runCase(fault, event),
            );
    });
  });
}
