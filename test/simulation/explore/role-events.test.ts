import { expect, test } from "vitest";
import { decideNode, type NodeState } from "#model/quorum/node.ts";
import type { PeerState } from "#model/quorum/peer-state.ts";
import type { NodeEvent } from "#model/quorum/types.ts";
import { NO_WATERMARKS } from "#model/quorum/watermarks.ts";
import { type Budget, Budgets } from "./budgets.ts";
import { Driver } from "./driver.ts";
import { effectOrderViolation } from "./effect-order.ts";
import { NOW_MS } from "./explored-timers.ts";
import { configOf, IDS, type Id, Interners, type World } from "./explored-world.ts";
import { heartbeatOf } from "./moves/move.ts";
import { eachMove } from "./moves.ts";
import {
  ALL_EVENTS,
  ALL_ROLES,
  coverageOf,
  EXPLORED_ROLE_EVENTS,
  type RoleKind,
} from "./role-events.ts";
import { WIDTH } from "./row-table.ts";
import { inSyncWorld } from "./start.ts";

type Sample = { readonly state: NodeState; readonly w: World };

const SAMPLES_PER_ROLE = 8;
/** No explored state has these roles: `broken` needs a disk fault, and the other ends at once. */
const TRANSIENT_ROLES: readonly RoleKind[] = ["broken", "steppingDown"];
const budget: Budget = { faults: 2, crashes: 1, strays: 1, lostReplies: 0, forces: 0, orders: 1 };

/** A few reachable node states for each role. */
function samples(): ReadonlyMap<RoleKind, readonly Sample[]> {
  const driver = new Driver({ hasSharedClock: true, resetsWhenIdle: false });
  const budgets = new Budgets(budget);
  const found = new Map<RoleKind, Sample[]>();
  const interners = new Interners();
  const row = new Int32Array(WIDTH);
  const visited = new Set<string>();
  const queue = [{ w: inSyncWorld("a"), budgetIndex: 0 }];
  for (let at = queue.shift(); at !== undefined; at = queue.shift()) {
    const { w, budgetIndex } = at;
    for (const id of IDS) {
      const node = w.nodes[id];
      if (node.kind === "dead") continue;
      const state = { ...node.state, config: configOf(id, driver.timers) };
      const sampled = found.get(state.role.kind) ?? [];
      if (sampled.length < SAMPLES_PER_ROLE) found.set(state.role.kind, [...sampled, { state, w }]);
    }
    const isEnough = ALL_ROLES.every(
      (role) => TRANSIENT_ROLES.includes(role) || found.get(role)?.length === SAMPLES_PER_ROLE,
    );
    if (isEnough) break;
    eachMove(driver, w, budgets.all[budgetIndex] ?? budget, ({ after, faults }) => {
      if (after instanceof Error) throw after;
      const nextBudget = budgets.after(budgetIndex, faults);
      interners.toRow(after, row);
      const name = `${nextBudget} ${row.join()}`;
      if (!visited.has(name)) queue.push({ w: after, budgetIndex: nextBudget });
      visited.add(name);
    });
  }
  for (const { state, w } of found.get("leading")?.slice(0, 1) ?? []) {
    const lastSaved = state.durable;
    const failed = decideNode(state, { kind: "persistFailed", cause: "EIO", lastSaved }, NOW_MS);
    const [nodeId] = state.config.peers;
    const newer = { ...state.outputs?.peerStates[nodeId], nodeId, primary: nodeId, epoch: 2 };
    const received = { kind: "peerStateReceived", state: newer as PeerState } as const;
    const deposed = decideNode({ ...state, isServiceUp: true }, received, NOW_MS);
    found.set("broken", [{ state: failed.state, w }]);
    found.set("steppingDown", [{ state: deposed.state, w }]);
  }
  return found;
}

function eventOf(kind: (typeof ALL_EVENTS)[number], { state, w }: Sample): NodeEvent {
  const { self } = state.config;
  const [peer] = state.config.peers;
  const epoch = state.durable.epoch;
  switch (kind) {
    case "heartbeatViewChanged":
      return {
        kind,
        peer,
        lastHeardMs: NOW_MS,
        peerLeaseUntilMs: NOW_MS + 1,
        peerLeaseEpoch: epoch,
      };
    case "peerStateReceived": {
      const message = heartbeatOf(w, peer as Id, self as Id);
      return message === null ? { kind: "ticked" } : { kind, state: message.state };
    }
    case "grantingStopped":
      return { kind, lastLeaseEndsMs: NOW_MS };
    case "signed":
      return { kind, text: state.outputs?.sign ?? "a text", signature: self };
    case "voteAnswered": {
      const { pending } = state.witness;
      const requestId = pending?.request.id ?? "none";
      const message = { requestId, storeId: "store", record: w.record, reason: "as it is" };
      return { kind, requestId, answer: { kind: "record", ...message } };
    }
    case "voteFailed":
      return { kind, requestId: state.witness.pending?.request.id ?? "none", cause: "no answer" };
    case "replicationAttached":
      return { kind, peer, epoch };
    case "resyncFinished":
      return { kind, epoch };
    case "replicationDetached":
    case "resyncFailed":
    case "flushFailed":
      return { kind, peer, cause: "EIO" };
    case "dataFaulted":
      return { kind, cause: "EIO" };
    case "peerFlushed":
      return { kind, peer };
    case "replicationStalled":
      return { kind, peer, sinceMs: NOW_MS };
    case "dataClosed":
      return { kind, isSynced: true };
    case "persistFailed":
      return { kind, cause: "EIO", lastSaved: state.durable };
    case "persistRecovered":
      return { kind, saved: state.durable };
    case "copyChecked":
      return { kind, status: { kind: "unusable", reason: "the disk is missing" } };
    case "blockingChanged":
      return { kind, blocker: "a checker" };
    case "filesChanged":
      return { kind };
    case "watermarksSaved":
      return { kind, watermarks: NO_WATERMARKS };
    case "splitbrainAnswered":
      return { kind, sentAtMs: NOW_MS };
    case "commanded":
      return { kind, command: { kind: "stop" } };
    case "noticeChanged":
      return { kind, notice: { isGoing: true, patienceMs: 10_000 } };
    case "doubtChanged":
      return { kind, isInDoubt: true };
    case "timersChanged":
      return { kind, timers: { ...state.config.timers, peerLeaseMs: 15_000 } };
    case "stallNoticed":
      return { kind, lastedMs: 5000 };
    default:
      return { kind };
  }
}

test("every event in every role yields a decision with a safe effect order", () => {
  const found = samples();
  expect([...found.keys()].sort()).toEqual([...ALL_ROLES].sort());
  for (const role of ALL_ROLES) {
    for (const kind of ALL_EVENTS) {
      for (const sample of found.get(role) ?? []) {
        const roleEvent = `${role} × ${kind}`;
        const { state, effects, reason } = decideNode(sample.state, eventOf(kind, sample), NOW_MS);
        expect(effectOrderViolation(state.config.self, state, effects), roleEvent).toBeNull();
        expect(state.durable.epoch, roleEvent).toBeGreaterThanOrEqual(sample.state.durable.epoch);
        expect(reason, roleEvent).toMatch(/^\S[^\n]*$/);
        const afterTick = decideNode(state, { kind: "ticked" }, NOW_MS + 1);
        expect(
          effectOrderViolation(state.config.self, afterTick.state, afterTick.effects),
          roleEvent,
        ).toBeNull();
      }
    }
  }
});

test("coverage separates the reached pairs of role and event from the others", () => {
  const { reached, unreached } = coverageOf(["waiting × ticked", "no such × cell"]);
  expect(reached).toEqual(["waiting × ticked"]);
  expect(unreached.length).toBe(EXPLORED_ROLE_EVENTS.length - 1);
});
