/**
 * Tracks each node's incumbent: the machine that currently runs it. The incumbent is stored, but
 * its last contact time is held in memory, so a restarted control plane treats every node as just
 * seen. A control plane with several processes also reads the contacts that the others recorded.
 * An agent's `run` identifies its process and machine, and `hears` lists the peers that it can reach.
 */
import type { TakeoverAnswer } from "#model/contract/agent/agent-run.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import {
  type AgentRun,
  decideRun,
  decideTakeover,
  type Incumbent,
  isCleanMove,
  type Neighbour,
  RUN_TIMEOUT_MS,
  type TakeoverDecision,
} from "#model/quorum/incumbent.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE, type IncumbentRecord } from "../../state/records.ts";
import { witnessRows } from "../../witness/arbiter/outbox.ts";
import type { FindLastContact } from "../../witness/reports.ts";

/** Write conflicts per request before the caller is asked to retry. */
const ATTEMPTS_MAX = 10;

/** How often the record of a duplicate machine is refreshed while it keeps calling. */
const DUPLICATE_REFRESH_MS = 20_000;

/** A machine that has not called for this long no longer waits, and an unused acceptance ends. */
const WAITING_MS_MAX = 60_000;

/** Keeps the printed command within the length of a warning. */
const ACCEPT_NODES_MAX = 3;

type Waiting = NonNullable<IncumbentRecord["waiting"]>;
type Peer = Neighbour & { readonly waiting: Waiting | undefined };
type Refusal = Omit<Extract<TakeoverDecision, { kind: "refused" }>, "kind">;

const REMEDY = "stop one of the two machines; to keep this one, join it with a new token";

/** A placeholder for a machine without an agent, to check whether it could take over the node. */
const DUMMY_RUN: AgentRun = {
  instanceId: "newcomer",
  bootId: "newcomer",
  startedBootMs: 0,
  machineId: null,
  generation: 0,
  hears: [],
};

export class Incumbents {
  readonly #cp: ControlPlane;
  readonly #findLastContact: FindLastContact | null;
  readonly #startedAtMs: number;
  /** Contacts since this process started, by cluster and node. */
  readonly #contacts = new Map<string, Incumbent>();

  /** `findLastContact` is null if this process receives all requests. */
  constructor(cp: ControlPlane, findLastContact: FindLastContact | null = null) {
    this.#cp = cp;
    this.#findLastContact = findLastContact;
    this.#startedAtMs = cp.clock.nowMs();
  }

  /** Call before handling each authenticated request. */
  async admit(clusterId: string, nodeId: string, run: AgentRun): Promise<Result<null, ApiFailure>> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      const { known, version } = await this.#read(clusterId, nodeId, run);
      const { outcome, incumbent } = decideRun(nodeId, known, run, this.#cp.clock.nowMs());
      if (!(await this.#save(clusterId, nodeId, known, version, incumbent))) continue;
      if (outcome.kind === "accepted") return ok(null);
      if (outcome.kind === "unclear") return err(failure("unavailable", outcome.reason));
      return err(await this.#refuse(clusterId, nodeId, run, outcome));
    }
    return err(failure("contended", `too many agents claim to be ${nodeId}`, "try again"));
  }

  /** Transfers the node to another machine if the incumbent is gone. */
  async takeOver(
    clusterId: string,
    nodeId: string,
    run: AgentRun,
    stoppedInstanceId?: string,
  ): Promise<Result<TakeoverAnswer, ApiFailure>> {
    const neighbours = await this.#neighboursOf(clusterId, nodeId);
    const { known, version, stored } = await this.#read(clusterId, nodeId, run);
    const nowMs = this.#cp.clock.nowMs();
    const machine = run.machineId ?? run.bootId;
    // Two waiting machines share the time, because each would otherwise restart the other's.
    const sinceMs = this.#waitingOf(stored)?.sinceMs ?? nowMs;
    const accepted = stored?.accepted;
    const evidence = {
      stoppedInstanceId,
      waitedMs: nowMs - sinceMs,
      isAccepted: accepted?.machine === machine && nowMs - accepted.atMs < WAITING_MS_MAX,
      primaryOf: await this.#primaryOf(clusterId, nodeId),
    };
    const decision = decideTakeover(nodeId, known, neighbours, run, nowMs, evidence);
    if (decision.kind === "refused") {
      const waiting = { machine, sinceMs, isClean: isCleanMove(known, evidence) };
      return err(await this.#refuse(clusterId, nodeId, run, decision, waiting));
    }
    const { incumbent } = decision;
    const { generation, keepsData } = incumbent;
    if (!(await this.#save(clusterId, nodeId, known, version, incumbent))) {
      return err(
        failure("contended", `another machine is also claiming to be ${nodeId}`, "try again"),
      );
    }
    await this.#cp.events.emit(clusterId, {
      kind: "nodeMoved",
      severity: "S",
      nodeId,
      text: `${nodeId} moved to another machine (${nameOf(run)}); ${keepsData ? "it keeps its data" : "its data will be resynced"}`,
      data: { instance: run.instanceId, generation },
    });
    return ok({ generation, ...(keepsData && { keepsData }) });
  }

  /** Records an operator's statement that `machine` has the disks of the incumbent, which is off. */
  async accept(
    clusterId: string,
    nodeId: string,
    machine: string,
  ): Promise<Result<unknown, ApiFailure>> {
    const neighbours = await this.#neighboursOf(clusterId, nodeId);
    const { known, stored } = await this.#read(clusterId, nodeId, DUMMY_RUN);
    if (known?.run?.machineId === machine) return ok(null);
    const text = `machine ${machine} is not waiting to become ${nodeId}`;
    const notWaiting = err(failure("notFound", text, "see mirrorfarm status"));
    if (this.#waitingOf(stored)?.machine !== machine) return notWaiting;
    const atMs = this.#cp.clock.nowMs();
    const decision = decideTakeover(nodeId, known, neighbours, DUMMY_RUN, atMs, {
      isAccepted: true,
    });
    if (decision.kind === "refused") {
      const remedy = "power off the previous machine, wait 15 s and try again";
      return err(failure("refused", decision.reason, remedy));
    }
    return await this.#cp.incumbents.change(clusterId, nodeId, (current) =>
      current === null ? notWaiting : ok({ ...current, accepted: { machine, atMs } }),
    );
  }

  /** Returns why the incumbent may still be running, or null if it is confirmed gone. */
  async presenceReason(clusterId: string, nodeId: string): Promise<string | null> {
    const neighbours = await this.#neighboursOf(clusterId, nodeId);
    const { known } = await this.#read(clusterId, nodeId, DUMMY_RUN);
    const decision = decideTakeover(nodeId, known, neighbours, DUMMY_RUN, this.#cp.clock.nowMs());
    return decision.kind === "refused" ? decision.reason : null;
  }

  /** Clears the incumbent after the node's key has been revoked or replaced. */
  async release(clusterId: string, nodeId: string): Promise<void> {
    const changed = await this.#cp.incumbents.change(clusterId, nodeId, (previous) =>
      ok({ generation: previous?.generation ?? 0, run: null }),
    );
    if (changed.ok) this.#contacts.delete(`${clusterId}/${nodeId}`);
  }

  #waitingOf(stored: IncumbentRecord | undefined): Waiting | undefined {
    const silentMs = this.#cp.clock.nowMs() - (stored?.second?.atMs ?? 0);
    return silentMs < WAITING_MS_MAX ? stored?.waiting : undefined;
  }

  async #primaryOf(clusterId: string, nodeId: string): Promise<readonly string[]> {
    const cluster = await this.#cp.clusters.read(EVERYWHERE, clusterId);
    const mirrors = cluster?.value.modules.filter(({ mode }) => mode === "mirror") ?? [];
    return (await witnessRows(this.#cp.records).list(clusterId))
      .filter(({ id, value }) => value.primary === nodeId && mirrors.some((one) => one.id === id))
      .map(({ id }) => id);
  }

  /** One command also accepts the waiting machines of the node's peers. */
  async #acceptRemedy(clusterId: string, nodeId: string, { machine }: Waiting): Promise<string> {
    const pairs = [`${nodeId}=${machine}`];
    for (const peer of await this.#neighboursOf(clusterId, nodeId)) {
      const isHeard = this.#cp.clock.nowMs() - (peer.heardAtMs ?? -Infinity) < RUN_TIMEOUT_MS;
      if (peer.waiting !== undefined && !isHeard)
        pairs.push(`${peer.nodeId}=${peer.waiting.machine}`);
    }
    const words = pairs.slice(0, ACCEPT_NODES_MAX).sort().join(" ");
    return `If the previous machines are off and these have their disks, run: mirrorfarm --cluster ${clusterId} node accept ${words}`;
  }

  async #neighboursOf(clusterId: string, nodeId: string): Promise<readonly Peer[]> {
    const cluster = await this.#cp.clusters.read(EVERYWHERE, clusterId);
    const others = (cluster?.value.settings.nodes ?? []).filter(({ id }) => id !== nodeId);
    // Only a mirror peer receives the node's heartbeats, so only a peer can vouch for its absence.
    const mirrors = (cluster?.value.modules ?? []).filter(
      ({ mode, nodes }) => mode === "mirror" && nodes.includes(nodeId),
    );
    const peers = others.filter(({ id }) => mirrors.some(({ nodes }) => nodes.includes(id)));
    return Promise.all(
      (peers.length > 0 ? peers : others).map(async ({ id }): Promise<Peer> => {
        const other = this.#contacts.get(`${clusterId}/${id}`);
        const contact = (await this.#findLastContact?.(clusterId, id)) ?? null;
        const isNewer = contact !== null && contact.heardAtMs > (other?.heardAtMs ?? 0);
        const reachable = isNewer ? contact.hears : (other?.run?.hears ?? []);
        const heardAtMs = isNewer ? contact.heardAtMs : (other?.heardAtMs ?? null);
        const waiting = this.#waitingOf((await this.#cp.incumbents.read(clusterId, id))?.value);
        const isMoving = waiting?.isClean === true;
        return { nodeId: id, heardAtMs, hearsNode: reachable.includes(nodeId), waiting, isMoving };
      }),
    );
  }

  async #read(clusterId: string, nodeId: string, claim: AgentRun) {
    const record = await this.#cp.incumbents.read(clusterId, nodeId);
    const cached = this.#contacts.get(`${clusterId}/${nodeId}`);
    if (record === null) return { known: null, version: 0 };
    const { generation, run, keepsData } = record.value;
    const isSame = cached !== undefined && cached.run?.instanceId === run?.instanceId;
    const fresh = { heardAtMs: this.#startedAtMs, rival: null };
    const known: Incumbent = isSame ? cached : { generation, run, keepsData, ...fresh };
    // The incumbent's last contact matters only when another machine claims the node.
    const isClaimed = run !== null && run.instanceId !== claim.instanceId;
    const contact = isClaimed ? await this.#findLastContact?.(clusterId, nodeId) : null;
    const contactAtMs = contact?.instanceId === run?.instanceId ? (contact?.heardAtMs ?? 0) : 0;
    const heardAtMs = Math.max(known.heardAtMs, contactAtMs);
    return { known: { ...known, heardAtMs }, version: record.version, stored: record.value };
  }

  /** Writes only if the incumbent changed. Returns false on a write conflict. */
  async #save(
    clusterId: string,
    nodeId: string,
    previous: Incumbent | null,
    version: number,
    next: Incumbent,
  ): Promise<boolean> {
    const { generation, run, keepsData } = next;
    const isSame =
      previous?.run?.instanceId === run?.instanceId && previous?.generation === generation;
    if (!isSame) {
      const isWritten = await this.#cp.incumbents.write(clusterId, nodeId, version, {
        generation,
        run,
        ...(keepsData && { keepsData }),
      });
      if (!isWritten) return false;
    }
    this.#contacts.set(`${clusterId}/${nodeId}`, next);
    return true;
  }

  /** Logs one event per duplicate machine, and shows it in the status while it keeps calling. */
  async #refuse(
    clusterId: string,
    nodeId: string,
    run: AgentRun,
    { reason, awaits }: Refusal,
    waiting?: Waiting,
  ): Promise<ApiFailure> {
    const { instanceId } = run;
    const refusal = `refused a second machine that claims to be ${nodeId} (${nameOf(run)})`;
    const remedy =
      awaits === "operator" && waiting
        ? await this.#acceptRemedy(clusterId, nodeId, waiting)
        : null;
    const wait = `machine ${waiting?.machine} is waiting to become ${nodeId}: ${reason}`.slice(
      0,
      400,
    );
    const text = awaits === undefined ? refusal : [wait, remedy ?? []].flat().join(". ");
    const atMs = this.#cp.clock.nowMs();
    const record = await this.#cp.incumbents.read(clusterId, nodeId);
    const duplicate = record?.value.second;
    const isRecorded =
      duplicate?.instanceId === instanceId &&
      duplicate.text === text &&
      atMs - duplicate.atMs < DUPLICATE_REFRESH_MS;
    if (record !== null && !isRecorded) {
      const second = { text, instanceId, atMs, ...(remedy !== null && { awaitsOperator: true }) };
      // After a write conflict, the next refusal records the duplicate.
      await this.#cp.incumbents.write(clusterId, nodeId, record.version, {
        ...record.value,
        second,
        waiting,
      });
    }
    if (awaits === "time") return failure("secondMachine", reason);
    await this.#cp.events.emit(clusterId, {
      kind: "secondMachine",
      severity: "C",
      nodeId,
      text: remedy === null ? `${refusal}: ${reason}` : text,
      data: { instance: instanceId },
      dedupeKey: `second/${nodeId}/${instanceId}`,
    });
    return remedy === null
      ? failure("secondMachine", reason, REMEDY)
      : failure("secondMachine", `${reason}. ${remedy}`);
  }
}

const nameOf = ({ instanceId, machineId }: AgentRun): string =>
  `instance ${instanceId}${machineId === null ? "" : `, machine ${machineId}`}`;
