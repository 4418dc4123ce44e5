/** Connection and error handling that the resync and verification threads share. */

import { type MessagePort, parentPort } from "node:worker_threads";
import { bootMs } from "../../platform/linux/clock.ts";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import { close } from "../../platform/linux/file.ts";
import type { ResyncClock, ResyncError } from "../resync/resync.ts";
import type { Purpose } from "../transport/hello.ts";
import { connectBlocking, SealedChannel } from "../transport/sealed-channel.ts";
import type { FileLocation } from "../tree/tree.ts";
import { showPath } from "../tree/tree.ts";
import { DataThreadLink, type ResyncFailure, type ResyncSpec } from "./resync-link.ts";

type SourceSpec = Extract<ResyncSpec, { role: "source" | "comparisonSource" }>;

/** The minimum timeout: a resync may wait for the target's disk much longer than a write. */
const CHANNEL_MS_MIN = 15_000;

export type ThreadStart<Spec> = { readonly spec: Spec; readonly port: MessagePort };

/** Waits for one job and runs it. The job may block, and always ends with one `finished` report. */
export function runThreadJob<Spec extends ResyncSpec>(
  job: (spec: Spec, link: DataThreadLink) => ResyncFailure | null,
): void {
  parentPort?.postMessage("loaded");
  parentPort?.once("message", ({ spec, port }: ThreadStart<Spec>) => {
    const link = new DataThreadLink(port, spec.words, spec.wakeFd);
    let failure: ResyncFailure | null;
    try {
      failure = link.isCancelled ? skip(spec) : job(spec, link);
    } catch (error) {
      failure = otherFailure(
        error instanceof Error ? (error.stack ?? error.message) : String(error),
      );
    }
    link.report({ kind: "finished", failure });
    port.close();
  });
}

/** A job that was cancelled while its thread loaded must not touch a copy that is being closed. */
function skip(spec: ResyncSpec): ResyncFailure {
  if ("established" in spec) close(spec.established.fd);
  return otherFailure("cancelled");
}

export const threadClock: ResyncClock = {
  nowMs: bootMs,
  sleepMs: (milliseconds) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
  },
};

export function connectSource(
  { moduleId, nodeId, userTimeoutMs, session, address }: SourceSpec,
  purpose: Purpose,
  link: DataThreadLink,
): SealedChannel | ResyncFailure {
  const established = connectBlocking(
    {
      purpose,
      moduleId,
      nodeId,
      userTimeoutMs: Math.max(userTimeoutMs, CHANNEL_MS_MIN),
      session: () => session,
      addresses: () => [address],
    },
    bootMs,
  );
  if (!established.ok) {
    const { reason, isUnreachable } = established.error;
    return { ...otherFailure(`cannot connect for the ${purpose}: ${reason}`), isUnreachable };
  }
  return new SealedChannel(established.value, () => link.isCancelled);
}

/** A failure that this node's disk did not cause. */
const otherFailure = (reason: string): ResyncFailure => ({ reason, errno: null });

export function failureOf(
  error: ResyncError,
  localFaultKind: "sourceFault" | "targetFault",
): ResyncFailure {
  if (error.kind !== localFaultKind) return otherFailure(describe(error));
  return { reason: describe(error), errno: error.errno, operation: error.operation };
}

export function isAsideFull(
  error: ResyncError,
): error is ResyncError & { readonly kind: "targetFault" } {
  return (
    error.kind === "targetFault" && error.operation === "set aside" && error.errno === ERRNO.ENOSPC
  );
}

function describe(error: ResyncError): string {
  if (isAsideFull(error))
    return `no space on the secondary to set aside ${showPath(error.location.path)}`;
  switch (error.kind) {
    case "sourceFault":
    case "targetFault": {
      const node = error.kind === "sourceFault" ? "primary" : "secondary";
      const cause =
        error.errno === ERRNO.ENOSPC ? "the disk is full (ENOSPC)" : errnoName(error.errno);
      return `${error.operation} of ${formatLocation(error.location)} failed on the ${node}: ${cause}`;
    }
    case "malformed":
    case "incompatible":
    case "refused":
      return `${error.kind}: ${error.detail}`;
    case "notConverging":
      return `the resync did not catch up with writes after ${error.passes} passes`;
    default:
      return error.kind;
  }
}

const formatLocation = (location: FileLocation): string =>
  `${JSON.stringify(Buffer.from(location.path).toString())} in directory ${location.tree + 1}`;
