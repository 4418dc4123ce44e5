import type { ApiError, FieldError } from "#model/contract/errors.ts";
import { escapeControls } from "#model/shared/escape-controls.ts";

/** Scripts depend on these codes, so their meanings never change. */
export const EXIT = {
  done: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  /** Refused by a safety check. */
  refused: 4,
  notAllowed: 5,
  /** The wait ended while the operation was still running, or its outcome is unknown. */
  stillRunning: 6,
  unreachable: 7,
  /** The state or version has changed since the caller read it. */
  conflict: 8,
  interrupted: 130,
} as const;

/** `status --exit-code`, for monitoring: the worst health of all modules. */
export const HEALTH_EXIT = { protected: 0, unprotected: 10, down: 20 } as const;

/** `doctor`: the worst check result of all modules. */
export const PREFLIGHT_EXIT = { green: 0, unknown: 10, red: 20 } as const;

/** `apply --dry-run` and `module diff --exit-code` have found differences. */
export const DIFFERENT_EXIT = 10;

/**
 * An expected failure, with a message and an exit code. `run` in command-tree.ts prints it.
 * Any other exception is a bug.
 */
export class CliError extends Error {
  override readonly name = "CliError";
  readonly status: number;
  readonly remedy: string;
  /** The values of the request that the control plane has rejected. */
  readonly fields: readonly FieldError[];

  constructor(status: number, message: string, remedy = "", fields: readonly FieldError[] = []) {
    super(message);
    this.status = status;
    this.remedy = remedy;
    this.fields = fields;
  }

  get textWithRemedy(): string {
    return this.remedy === "" ? this.message : `${this.message} (${this.remedy})`;
  }

  /** The control plane gave no answer, so a command that follows it keeps trying. */
  get isTransient(): boolean {
    return this.status === EXIT.unreachable;
  }
}

/** A proxy or a cloud's gateway responded in place of the control plane. */
export class GatewayError extends CliError {
  override get isTransient(): boolean {
    return true;
  }
}

/** A node is still working on a resumable request. */
export class InProgress extends CliError {}

/** The control plane has found a mistake in a module's files or values. */
export class InvalidModule extends CliError {}

const STATUS_OF_CODE: Readonly<Record<string, number>> = {
  badRequest: EXIT.usage,
  notSignedIn: EXIT.notAllowed,
  badToken: EXIT.notAllowed,
  forbidden: EXIT.notAllowed,
  hostRefused: EXIT.notAllowed,
  originRefused: EXIT.notAllowed,
  notFound: EXIT.notFound,
  stale: EXIT.conflict,
  conflict: EXIT.conflict,
  refused: EXIT.refused,
};

export function fromApiError({
  code,
  message,
  remedy,
  requestId,
  details,
  fields,
}: ApiError): CliError {
  if (code === "inProgress")
    return new InProgress(EXIT.stillRunning, escapeControls(message), "check the node's load");
  // The message usually repeats the first detail.
  const isRepeated = details?.[0] !== undefined && message.startsWith(details[0].slice(0, 200));
  const lines =
    details === undefined
      ? [escapeControls(message)]
      : isRepeated
        ? details
        : [message, ...details];
  const status = STATUS_OF_CODE[code] ?? EXIT.failed;
  // The id locates the request in the server's log, which only internal errors require.
  const id = code === "internal" ? ` (request ${requestId})` : "";
  const Kind = code === "badModule" ? InvalidModule : CliError;
  return new Kind(status, `${lines.join("\n")}${id}`, escapeControls(remedy), fields);
}
