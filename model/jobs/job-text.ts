/** How the console, the CLI and reports name jobs and their steps. */

import { JOB_TITLES, type Job, type StepKind, type StepState } from "../contract/jobs/jobs.ts";
import type {
  ReceivedJobSummary,
  ReceivedStep,
  ReceivedTask,
} from "../contract/jobs/received-jobs.ts";
import type { Tone } from "../states/node-state.ts";

/** Undefined for a kind of a newer release, which is shown by its raw name. */
const titleIn = (titles: Readonly<Record<string, string>>, kind: string): string | undefined =>
  Object.hasOwn(titles, kind) ? titles[kind] : undefined;

const INSIDE_TITLES: Partial<Record<StepKind, string>> = {
  download: "Download the packages in the machine",
  rehearse: "Rehearse the change",
  upgrade: "Change the machine",
  confirm: "Check the machine",
  reboot: "Restart the machine if needed",
};

export function stepTitle({ kind, node, module, isUndo, isInside }: ReceivedStep): string {
  if (isInside) return `${titleIn(INSIDE_TITLES, kind) ?? kind} (${module})`;
  const titles: Record<StepKind, string> = {
    switch: `Switch over to ${node}`,
    return: `Return to ${node}`,
    address: `Check the address on ${node}`,
    compare: "Compare the copies",
    drain: `Stop new connections to ${node}`,
    start: `Send new connections to ${node}`,
    install: "Install the version",
    apply: "Restart with the version",
    healthy: "Check the health",
    watch: "Watch the health",
    rollback: "Roll back",
    download: `Download the upgrades on ${node}`,
    plan: "Choose the order of the nodes",
    stop: `Stop on ${node}`,
    upgrade: `Upgrade the packages on ${node}`,
    reboot: `Reboot ${node} if needed`,
    resume: `Start on ${node}`,
    protected: "Wait for Protected",
    replicate: "Wait for Protected",
    connect: `Open the repository on ${node}`,
    schedule: "Save the schedule",
    backup: `Back up on ${node}`,
    verify: `Read the repository on ${node}`,
    fetch: `Copy the files to ${node}`,
    halt: "Stop the module",
    swap: isUndo ? `Bring back the previous files on ${node}` : `Replace the data on ${node}`,
    promote: `Make ${node} primary`,
    launch: "Start the module",
    prepare: `Prepare ${node}`,
    retire: `Stop replicating to ${node}`,
    pair: `Pair the primary with ${node}`,
    assign: `Assign the module to ${node}`,
    revert: `Keep the module on ${node}`,
    join: `Install and start on ${node}`,
    resync: `Copy the data to ${node}`,
    record: `Record the active units on ${node}`,
    accounts: `Stop the units and align the accounts on ${node}`,
    create: "Create the module",
    handover: `Restart under the module on ${node}`,
    recall: `Check that ${node} has the newest data`,
    uninstall: "Remove the module",
    restore: "Run the units as before",
    release: `Release ${node}`,
    carry: `Save the change record of ${node}`,
    machine: `Change the VM of ${node}`,
    grow: `Grow the file system on ${node}`,
    obtain: `Download the application's packages on ${node}`,
    provision: `Install the application on ${node}`,
    rehearse: `Rehearse on ${node}`,
    survey: "Check what is pending",
    enable: "Prepare the nodes of 0.4.0",
    package: `Install Mirrorfarm on ${node}`,
    restart: `Restart Mirrorfarm on ${node}`,
    template: node === undefined ? "Update the template" : `Update the template on ${node}`,
    review: "Check the result",
    equip: `Install the tools on ${node}`,
    copy: `Copy the system into a disk on ${node}`,
    confirm: "Check the services in the machine",
    conclude: `Clean up on ${node}`,
    attach: "Lead the clients to the machine",
    detach: "Return the public address",
  };
  const title = titleIn(titles, kind) ?? (node === undefined ? kind : `${kind} on ${node}`);
  return module === undefined ? title : `${title} (${module})`;
}

export const jobTitle = ({
  kind,
  subject,
  restore,
}: ReceivedJobSummary & Pick<Job, "restore">): string =>
  `${restore?.isCheck ? "Restore check" : (titleIn(JOB_TITLES, kind) ?? kind)} of ${subject}`;

export const isBackupKind = (kind: string): boolean =>
  ["schedule", "backup", "verify", "restore"].includes(kind);

/** The jobs that have one task per cluster. */
export type FleetKind = "rollout" | "patch" | "upgrade";
export const isFleetKind = (kind: string): kind is FleetKind =>
  kind === "rollout" || kind === "patch" || kind === "upgrade";

export const STATE_STYLES: Readonly<
  Record<StepState | Job["state"], { readonly word: string; readonly tone: Tone }>
> = {
  planned: { word: "Planned", tone: "pending" },
  waiting: { word: "Waiting", tone: "pending" },
  running: { word: "Running", tone: "progress" },
  done: { word: "Succeeded", tone: "success" },
  incomplete: { word: "Incomplete", tone: "warning" },
  failed: { word: "Failed", tone: "error" },
  unknown: { word: "Unknown", tone: "warning" },
  skipped: { word: "Skipped", tone: "stopped" },
};

export const stepStyle = ({ state, isWarning }: ReceivedStep): (typeof STATE_STYLES)[StepState] =>
  isWarning ? { word: "Warning", tone: "warning" } : STATE_STYLES[state];

/** Leaves out the undo steps while nothing has failed. */
export const visibleSteps = ({ steps }: ReceivedTask): readonly ReceivedStep[] =>
  steps.filter(({ isUndo, state }) => !isUndo || state !== "waiting");

/** A node's drains since its last successful undrain. `jobs` are newest first. */
export function openDrains<J extends ReceivedJobSummary>(
  jobs: readonly J[],
  nodeId: string,
): readonly J[] {
  const own = jobs.filter(({ kind, subject }) => kind.endsWith("drain") && subject === nodeId);
  const undone = own.findIndex(({ kind, state }) => kind === "undrain" && state === "done");
  return own.slice(0, undone < 0 ? own.length : undone).filter(({ kind }) => kind === "drain");
}
