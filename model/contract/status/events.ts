/**
 * Each cluster has one gapless event sequence. Agents send drafts, and the control plane assigns
 * `seq` when it stores them. Failover timelines and exports are derived from these records alone.
 */
import * as z from "zod/mini";
import { ClusterName, Count, Id, ModuleName, NodeName, Sentence, UnixMs } from "../common.ts";

/** C critical, E error, U user action, S state change, I information, D debug. */
export const Severity = z.enum(["C", "E", "U", "S", "I", "D"]);
export type Severity = z.infer<typeof Severity>;

/**
 * The kinds that programs interpret, with their `data` keys in brackets. Agents may send other
 * kinds, which are only displayed. `why` is the free-form part of the text. A stored event may
 * lack any key.
 */
export const EVENT_KINDS = {
  /** Heartbeats stopped on one network [peer, network, lastHeardAtMs]. */
  heartbeatLost: "heartbeatLost",
  heartbeatBack: "heartbeatBack",
  /** Heartbeats stopped on all networks [peer, lastHeardAtMs, silentMs]. */
  peerLost: "peerLost",
  peerBack: "peerBack",
  /** The node requested promotion from the witness [epoch]. */
  promotionAsked: "promotionAsked",
  /** A new epoch began [epochBefore, epoch, fromNode, toNode, cause; of a restore: restored, job, by]. */
  epochChanged: "epochChanged",
  /** The node began to serve its copy; records the copy's prior state [epoch, copy, sync]. */
  copyPromoted: "copyPromoted",
  /** The primary has stopped its application, and its successor has every write [epoch]. */
  writesFlushed: "writesFlushed",
  /** The in-sync set changed [epoch, inSync as "a,b"]. */
  inSyncChanged: "inSyncChanged",
  /** The witness refused a request [request, epoch]. */
  voteRefused: "voteRefused",
  /** The module's state on a node [from, to, ready, why, isProbed: `serviceUp` will follow]. */
  stateChanged: "stateChanged",
  /** The node stopped serving until it holds a lease again [epoch]. */
  fenced: "fenced",
  thawed: "thawed",
  /** The node added and announced the address [address, toNode, epoch]. */
  addressMoved: "addressMoved",
  addressRemoved: "addressRemoved",
  /** The control plane verified that the address points to the primary [address, toNode, epoch]. */
  addressConfirmed: "addressConfirmed",
  addressFailed: "addressFailed",
  /** The address moved without a change of primary, and is being restored [epoch]. */
  addressDrifted: "addressDrifted",
  /** A module script [script, exitCode, why]. */
  scriptStarted: "scriptStarted",
  scriptEnded: "scriptEnded",
  /** The service answers on this node [awaitsAddress: the control plane moves its address]. */
  serviceUp: "serviceUp",
  /** The service stopped responding on this node [agoMs, isFailure]. */
  serviceDown: "serviceDown",
  /** This node cannot connect to the service on another node [target, agoMs]. */
  probeFailed: "probeFailed",
  /** The probe succeeds again, or its target no longer serves [target]. */
  probeCleared: "probeCleared",
  /** Clients began or ceased to disprove a failing probe of this node [hasClients, agoMs]. */
  clientsChanged: "clientsChanged",
  /** A resource changed [resource, from, to, rule, why]. */
  resourceChanged: "resourceChanged",
  /** A checker or rule triggered an action [action, resource, rule, why, agoMs: of a failed probe]. */
  actionTaken: "actionTaken",
  /** Maintenance or another obstacle suppressed an action [action, why]. */
  actionHeldBack: "actionHeldBack",
  /** The failover readiness check started or stopped failing. */
  preflightChanged: "preflightChanged",
  resyncStarted: "resyncStarted",
  resyncProgressed: "resyncProgressed",
  /** Only the primary sends data [isFull, bytesSent, bytesChecked, why]. */
  resyncFinished: "resyncFinished",
  /** Both copies are compared while the application runs. */
  comparisonStarted: "comparisonStarted",
  /** The comparison's result [outcome, differences]. */
  comparisonFinished: "comparisonFinished",
  /** A backup has failed, or has succeeded after a failure. */
  backupChanged: "backupChanged",
  nodeEnrolled: "nodeEnrolled",
  nodeRevoked: "nodeRevoked",
  nodeSilent: "nodeSilent",
  nodeBack: "nodeBack",
  /** Another machine took over the node's identity [instance, generation]. */
  nodeMoved: "nodeMoved",
  /** A duplicate machine with this node's identity was refused [instance]. */
  secondMachine: "secondMachine",
  agentStarted: "agentStarted",
  /** The cloud scheduled an event for the machine [event, cloud]. */
  machineAnnounced: "machineAnnounced",
  configurationChanged: "configurationChanged",
  /** Part of an uninstall [unit: the enabled unit that boots a machine from now on]. */
  configurationRemoved: "configurationRemoved",
  /** [operation, command, name: `restore` or else the command, node, why]. */
  commandAsked: "commandAsked",
  commandFinished: "commandFinished",
  controlPlaneStarted: "controlPlaneStarted",
} as const;
export type EventKind = keyof typeof EVENT_KINDS;

const VALUE_LENGTH_MAX = 500;

/** A longer reason stays only in the event's text: a cut secret would escape redaction. */
export const whyData = (why: string): { why?: string } =>
  why.length <= VALUE_LENGTH_MAX ? { why } : {};

/** Flat, because nested values are hard to bound and to display. */
export const EventData = z
  .record(
    z.string().check(z.regex(/^[A-Za-z][A-Za-z0-9]{0,39}$/)),
    z.union([z.string().check(z.maxLength(VALUE_LENGTH_MAX)), z.number(), z.boolean(), z.null()]),
  )
  .check(z.refine((data) => Object.keys(data).length <= 20, "more than 20 keys"));

const Kind = z.string().check(z.regex(/^[a-z][A-Za-z0-9]{0,39}$/));

/** An event in an agent's report. */
export const EventDraft = z.object({
  /** Never reused on the node, so that resent events are deduplicated. */
  id: Id,
  /** The node's wall clock; the control plane corrects it with the report's clock. */
  atMs: UnixMs,
  moduleId: z.optional(ModuleName),
  kind: Kind,
  severity: Severity,
  text: Sentence,
  data: z.optional(EventData),
});
export type EventDraft = z.infer<typeof EventDraft>;

/** A stored event. */
export const EventRecord = z.object({
  seq: z.int().check(z.positive()),
  /** On the control plane's clock. */
  atMs: UnixMs,
  /** The uncertainty of `atMs` (±). Events closer together than this have no reliable order. */
  offsetErrMs: Count,
  clusterId: ClusterName,
  moduleId: z.optional(ModuleName),
  nodeId: z.optional(NodeName),
  kind: Kind,
  severity: Severity,
  text: Sentence,
  /** For example `node:node1`, `witness`, `control-plane` or `person:ann`. */
  actor: z.string().check(z.maxLength(100)),
  data: z.optional(EventData),
});
export type EventRecord = z.infer<typeof EventRecord>;
