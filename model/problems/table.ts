/**
 * Every problem that status, doctor, alerts and the console show. A key is the problem's code, or
 * `code: case` where the impact or the remedy depends on the case. Only the code's own row has traits.
 *
 * In a remedy, backticks enclose a command, the detector supplies each `{value}`, and the operator
 * replaces words in capitals. `npm run docs` writes the table to docs/reference/problems.md.
 */
import type { NodeProblem } from "../contract/status/problems.ts";

export type Trait =
  /** Doctor's outcome for the impact `none`, which otherwise passes. */
  | ("failsDoctor" | "failsLocalDoctor" | "inconclusive")
  /**
   * With the impact `none`: the module is Unprotected, because a failover would lose state or start
   * another application than the one that serves. It still fails over and switches over.
   */
  | "rulesOutProtected"
  /** If it fails doctor, no job plans a switchover. */
  | "blocksJobSwitchover"
  /** A node's problem that concerns only the modules of one mode. */
  | ("mirrorOnly" | "farmOnly")
  /** Hidden while that fault explains it. */
  | ("symptomOfPeerDown" | "symptomOfPeerStop" | "symptomOfLinkDown")
  /** Heartbeats need the keys of the TLS link, so they stop too. */
  | "breaksPeerLink"
  /** A job waits for a while, because a load balancer needs time to find a new target. */
  | "awaitsBalancer"
  /** The operation is refused or given up. A move is one to this node. */
  | ("blocksResync" | "blocksSwitchover" | "blocksProbeSwitchover" | "blocksMove");

export type Row<Impact = string, Remedy extends string = string> = {
  readonly impact: Impact;
  /** Empty if the problem ends by itself, or its text says all that is known. */
  readonly remedy: Remedy;
  readonly traits: readonly Trait[];
  /** See `NodeProblem`. Unlike a trait, it belongs to one case. */
  readonly choosesCopy?: true;
};

export const withImpact =
  <Impact extends NodeProblem["impact"] | "blocker" | "warning">(impact: Impact) =>
  <const Remedy extends string>(remedy: Remedy, ...traits: Trait[]): Row<Impact, Remedy> => ({
    impact,
    remedy,
    traits,
  });
const service = withImpact("service");
const failover = withImpact("failover");
const none = withImpact("none");
const choosingCopy = <R extends Row>(row: R): R => ({ ...row, choosesCopy: true });

const STOP = "`mirrorfarm module stop {moduleId} --node {nodeId}`";
const START = "`mirrorfarm module start {moduleId} --node {nodeId}`";
const RESTART =
  "fix the application, then run `mirrorfarm module restart {moduleId} --node {nodeId}`; omit --node to apply a corrected module version";
const IGNORE = "or leave it to each node: `mirrorfarm module path ignore {moduleId} {path}`";
const REPLICATE =
  "replicate it, which restarts the application: `mirrorfarm module path add {moduleId} {path} --data-from {nodeId}`";
const MOUNT_FILE =
  "mount it, which restarts the application: `mirrorfarm module path add {moduleId} {paths}`; if a program must rename or delete it, move it to a replicated directory instead";
const ALLOW_PROBES = "allow the service ports between the nodes, in both nodes' firewalls";
const ALLOW_HEALTH_CHECKS =
  "allow TCP port {port} from the load balancer, in the firewalls of {nodeId} and of its network; the balancer must check /var/modules/{moduleId}/ready.txt at least once a minute";
const OPEN_PROBE =
  "on {nodeId}, free the probe's port, remove --probe off from /etc/mirrorfarm/agent.conf, and restart the agent";
const CLOSE_PORTS =
  "If no client needs the address, close the ports to the internet; the problem ends 24 hours after the last client, or when the node no longer has the address";
const RENEW = "check this node's clock and its connection to the control plane";
const UNTIL_WRITABLE = "until then logs are lost, and resyncs and application starts may fail";
const RETEST = "{fix}, then run `mirrorfarm node check` on that node";
const RESYNC: readonly Trait[] = ["blocksResync", "symptomOfPeerDown", "symptomOfPeerStop"];
const UNSAFE: readonly Trait[] = ["rulesOutProtected", "blocksJobSwitchover"];
const SWITCH_BACK =
  "if this node has the latest release, switch back first: run `mirrorfarm module switch {moduleId}` and then `mirrorfarm module sync {moduleId}`; to discard this node's version instead, run only the sync, with --path PATH";
const LINK: readonly Trait[] = ["breaksPeerLink", "mirrorOnly"];

export const PROBLEMS = {
  // Application
  startFailed: service(RESTART),
  lastStartFailed: none("", "blocksProbeSwitchover"),
  // It blocks no job, because a patch or an upgrade may be the correction.
  standbyStartFailed: none(
    `correct the cause, then run \`mirrorfarm rehearse {moduleId}\`, or dismiss the error with ${START}`,
    "rulesOutProtected",
    "failsDoctor",
    "blocksProbeSwitchover",
  ),
  startSlow: service(
    `check the script's log, or give up with ${STOP}; <user starttimeout> sets a limit`,
  ),
  startCheckFailed: failover(
    "correct the application's configuration or installation; edit replicated files on the primary",
    "blocksSwitchover",
  ),
  stopFailed: service("stop it and its supervisor, or reboot this node"),
  stoppedByFailure: service(`fix the cause, then run ${START}`),
  trafficDisabled: service(
    "run `safekit -r saferpc_send vipd SETGROUPS all all all` in start_both",
  ),

  // Checkers and probes
  applicationDown: service(RESTART),
  auxiliaryUnitDown: none(
    "check its log with journalctl, then start it with systemctl",
    "failsDoctor",
  ),
  machineUnitFailed: none(
    "on {nodeId}, run `mirrorfarm shell {moduleId}`, and restart the unit with systemctl, or dismiss it with systemctl reset-failed",
    "failsDoctor",
  ),
  machineNotFlushed: none(
    "on the serving node, see `journalctl -u mirrorfarm-flush-{moduleId}`",
    "rulesOutProtected",
    "failsDoctor",
  ),
  machineDiskLow: none(
    "delete files in the machine, or remove the limit of its growth, such as a full disk on either node; it then grows by itself",
    "failsDoctor",
  ),
  machineUpdatesPending: none("install them with `mirrorfarm patch`"),
  nodeLoginsOutdated: none(
    "correct the cause, or revoke the access on {nodeId} too; the agent retries automatically",
    "failsDoctor",
  ),
  nodeAcceptsUploads: none(
    "correct the SSH server of {nodeId}, which needs OpenSSH 8.2 or later; the agent retries automatically",
    "failsDoctor",
  ),
  nodeOnlyAccess: none("remove from {nodeId} whatever its operators do not need"),
  nodeLoginsChanged: none(
    "send uploads to the machine; log in to {nodeId} as before, or add -o SetEnv=MIRRORFARM_NODE=1 to ssh, scp or sftp to reach the node itself",
  ),
  checkerPending: failover(""),
  checkersSuspended: none(""),
  "checkersSuspended: one is down": failover(""),
  plannedOutage: none(""),
  splitbrainUnreachable: failover(
    "make one of these hosts answer ping from this node, or remove <splitbrain>",
  ),
  serviceUnreachable: service(
    "make the application listen on that address, and check the firewall",
  ),
  "serviceUnreachable: clients arrive": failover(ALLOW_PROBES),
  probeBlocked: none(ALLOW_PROBES),
  wasUnreachable: none(
    "check both nodes' firewalls, then test {nodeId} with `mirrorfarm drill {moduleId}`, which interrupts the service twice",
    "inconclusive",
  ),

  // Directories and files
  mountFailed: service("fix the cause; the mount is retried automatically"),
  mountBypassed: failover(`run ${STOP}, undo the change, then run ${START}`),
  "mountBypassed: primary": failover(
    'do not switch over, because the other node lacks these writes. Run `mirrorfarm module stop {moduleId}`, undo the change but keep the files written since (unmount again if the directory reports "not connected"), then run `mirrorfarm module start {moduleId}`',
  ),
  "mountBypassed: second path": none("unmount {path}, or mount it with --rbind or read-only"),
  directoryMissing: service(
    "mount the disk or a replacement; {nodeId} then continues automatically",
  ),
  "directoryMissing: other files": choosingCopy(
    service(
      "mount the right disk. After a deliberate move, serve these files with `mirrorfarm module force-primary {moduleId} --to {nodeId}` or overwrite them with `mirrorfarm replication resync {moduleId} --node {nodeId} --full`",
    ),
  ),
  directoryReplaced: choosingCopy(
    service(
      "a running primary repairs this copy automatically. Otherwise mount the original disk, or choose the copy to serve with `mirrorfarm module force-primary {moduleId} --to NODE`",
    ),
  ),
  "directoryMissing: the peer serves": service(
    "mount the right disk, or overwrite these files from the primary with `mirrorfarm replication resync {moduleId} --node {nodeId} --full`",
  ),
  "directoryReplaced: the peer serves": service(
    "the primary repairs this copy automatically once the module runs here and the nodes are connected",
  ),
  directoryAdded: failover(
    "copy the files to keep to {primaryId}, the last primary, then run `mirrorfarm module start {moduleId} --data-from {primaryId}`",
  ),
  "directoryAdded: all are new": choosingCopy(
    failover(
      "name the good copy with `mirrorfarm module start {moduleId} --data-from {nodeId}` or `mirrorfarm module start {moduleId} --data-from {peerId}`; files that differ on the other node are set aside",
    ),
  ),
  restoreUnfinished: service(
    "repeat the restore with the same options and --node {nodeId}, or bring back the earlier files with `mirrorfarm backup restore {moduleId} --node {nodeId} --undo`",
  ),
  "restoreUnfinished: the peer serves": failover(
    "`mirrorfarm module start {moduleId} --node {nodeId}` ends the restore and resyncs this node",
  ),
  checkingCopy: failover(""),
  dataNotReady: service(
    "fix the cause; the start is retried automatically. If you changed the path yourself, run `mirrorfarm module stop {moduleId}` and `mirrorfarm module start {moduleId}`",
  ),
  "dataNotReady: first start": service(
    "fix the cause; the start is retried automatically. To go back, run `mirrorfarm module stop {moduleId}` and `mirrorfarm module uninstall {moduleId}`, which leave the application's files at their paths, then start the application as before",
  ),
  fileNotReplicated: failover(""),
  "fileNotReplicated: needs a mount": failover(MOUNT_FILE),
  fileOverdue: failover(""),
  fileKeptOpen: failover(""),
  "fileKeptOpen: needs a mount": failover(MOUNT_FILE),

  // Replication
  dataFault: service(`repair the disk or directory, then run ${STOP} and ${START}`),
  "dataFault: primary": failover(`repair the disk or directory, then run ${STOP} and ${START}`),
  "dataFault: disk full": service(
    "free space on the disk, outside the replicated directories; the resync is retried automatically",
  ),
  imageUnreserved: failover(
    "free space on the disk that holds the image, or enlarge it; the reservation is retried automatically",
  ),
  resyncFailing: failover(
    "check the events of {peerId}; the resync is retried automatically",
    ...RESYNC,
  ),
  "resyncFailing: no connection": failover(
    "check that the firewall allows connections to {endpoints}",
  ),
  resyncStalled: failover(
    "check both disks and the network, and whether the application writes faster than the secondary can follow",
    ...RESYNC,
  ),
  diverged: choosingCopy(
    failover(
      "keep the history of {peerId} with `mirrorfarm replication resync {moduleId} --full --node {nodeId}`, or that of {nodeId} with `mirrorfarm module force-primary {moduleId} --to {nodeId}`; the other history's differing files are set aside",
      "blocksResync",
    ),
  ),
  "diverged: no primary": choosingCopy(
    failover(
      "start or reconnect {peerId} to compare both histories. If that node does not serve, keep its history with `mirrorfarm module force-primary {moduleId} --to {peerId}`, or that of {nodeId} with `mirrorfarm module force-primary {moduleId} --to {nodeId}`",
    ),
  ),
  asideFull: failover(
    "free some space, or list the sets with `mirrorfarm replication aside ls {moduleId} --node {nodeId}` and delete one that you do not need with `mirrorfarm replication aside purge {moduleId} --node {nodeId} --set SET`; the resync is retried every minute. To overwrite this node's files without a copy, run `mirrorfarm module start {moduleId} --discard {nodeId}`",
  ),
  // It has its own alert, and must not block a drill. A purge without --set would also delete the
  // sets that undo a restore.
  writesSetAside: none(
    "copy them out with `mirrorfarm replication aside restore {moduleId} --node {nodeId} --set {set} --to /root/{moduleId}-{set}`, recover the data that you need, then run `mirrorfarm replication aside purge {moduleId} --node {nodeId} --set {set}`",
    "inconclusive",
  ),
  "writesSetAside: set not reported": none(
    "list the sets with `mirrorfarm replication aside ls {moduleId} --node {nodeId}`, restore the files that you need, then run `mirrorfarm replication aside purge {moduleId} --node {nodeId} --set SET`",
  ),
  noFallback: none("keep the primary running: this copy is inconsistent until the resync ends"),
  ownersDiffer: failover(
    "keep the ids of the node that wrote the files. On the other node, create missing accounts with those ids, or stop the module, run `mirrorfarm node set-ids ACCOUNT --uid UID --gid GID` and start it again",
    "blocksSwitchover",
  ),
  "ownersDiffer: secondary": failover(
    `run ${STOP} and do the same for that node's other mirrors, then \`mirrorfarm node set-ids {account} {ids}\` on {nodeId}, then ${START}`,
  ),
  avoidableWaits: none(
    "if the application survives a power cut, run `mirrorfarm replication mode {moduleId} disk`, which restarts it",
  ),
  ownerCheckFailed: none(""),

  // State outside the replicated paths
  stateNotReplicated: none(`${REPLICATE}; ${IGNORE}`, ...UNSAFE),
  "stateNotReplicated: container layer": none(`put it in a replicated volume; ${IGNORE}`),
  "stateNotReplicated: system path": none(
    `make the application keep this data in a replicated path; ${IGNORE}`,
  ),
  // It blocks no job, because an interrupted patch can cause it.
  configurationDiffers: none(`${REPLICATE}; ${IGNORE}`, "rulesOutProtected"),
  passwordDiffers: none(
    "on the node that has the right password, run `getent shadow {users} | cut -d: -f1,2`; pass that output to `chpasswd -e` on the other node; or, if the application checks no system passwords, run `mirrorfarm module path ignore {moduleId} /etc/shadow`",
    ...UNSAFE,
  ),
  standbyDiffers: none(
    "apply the differences: `mirrorfarm module sync {moduleId}`",
    "inconclusive",
    ...UNSAFE,
  ),
  "standbyDiffers: newer": none(SWITCH_BACK),
  "standbyDiffers: pending": none(""),
  primaryLacksFiles: none(
    "restore them on {peerId}, such as by reinstalling their package, or run `mirrorfarm module switch {moduleId}` and then `mirrorfarm module sync {moduleId} --all`; if they were deleted on purpose, delete them on this node too",
    "inconclusive",
  ),
  systemDiffers: none(
    "list the differences, each with the option that applies it: `mirrorfarm module sync {moduleId} --dry-run`; apply the settings and packages with `mirrorfarm module sync {moduleId} --all`, or leave one to each node with `mirrorfarm module path ignore {moduleId} PATH`",
    "inconclusive",
  ),
  "systemDiffers: newer": none(SWITCH_BACK),
  "systemDiffers: pending": none(""),
  standbyNotCompared: none(
    "correct the cause, then run `mirrorfarm module sync {moduleId}`",
    "failsDoctor",
    ...UNSAFE,
  ),
  cronJobDiffers: none(
    "correct that file, or leave it to each node with `mirrorfarm module path ignore {moduleId} PATH`",
    "rulesOutProtected",
    "inconclusive",
  ),
  cronJobHeld: none(
    "delete them; to run one on the live data, add it on the serving node with the prefix [ -e /run/mirrorfarm-{moduleId}.serving ] || exit 0; to leave a crontab to its node, run `mirrorfarm module path ignore {moduleId} PATH`",
  ),
  standbyJobPaused: none(
    "add each job that the application needs on {peerId} too; let one run beside the live data with `mirrorfarm module path ignore {moduleId} PATH`",
  ),
  standbyJobUnguarded: none(
    "remove or disable them, or let one run beside the live data with `mirrorfarm module path ignore {moduleId} PATH`",
    "failsDoctor",
    ...UNSAFE,
  ),
  cronJobCopied: none(
    "on the serving node, delete each job that the application must not run; confirm the others on this node with `rm {list}`",
  ),
  rehearsalFailed: none(
    "correct the cause, which a sync may do, then run `mirrorfarm rehearse {moduleId}`; if the application cannot start without another server, set the module's REHEARSAL to never",
    "failsDoctor",
    ...UNSAFE,
  ),
  pathWatchFailed: none(
    "check that the kernel has CONFIG_FANOTIFY, and the limits in /proc/sys/fs/fanotify",
  ),

  // Network
  heartbeatsLost: failover("", "symptomOfPeerDown", "symptomOfLinkDown"),
  "heartbeatsLost: the peer is connected": failover(
    "allow the heartbeat port (UDP 7402 by default) between the nodes, in both directions",
  ),
  farmHeartbeatsLost: failover(
    "start the module on every node, and allow that port between the nodes",
  ),
  farmRulesFailed: service("run `mirrorfarm node check` on this node"),
  portRulesFailed: failover(""),
  peerLinkListen: failover("check this node's address, and that TCP port {port} is free", ...LINK),
  peerLinkUnreachable: failover(
    "check {peerId}'s agent and address, and that the firewall allows TCP port {port}",
    ...LINK,
    "symptomOfPeerDown",
  ),
  peerLinkTls: failover("check both nodes' clocks, certificates and agent logs", ...LINK),
  nodeAddressMissing: failover(
    "restore it, or run `mirrorfarm node set-address {nodeId} {network}=ADDRESS`",
    "breaksPeerLink",
    "blocksMove",
  ),
  "nodeAddressMissing: redundant network": none(
    "restore it, or run `mirrorfarm node set-address {nodeId} {network}=ADDRESS`",
  ),
  nodeNetworksChanged: failover(
    "restart the agent: it runs without a guard and cannot reload itself",
  ),
  addressFailed: service("correct <vip> in the module, or the network interfaces of this node"),
  duplicateAddress: failover(""),
  healthChecksPending: failover("", "awaitsBalancer"),
  healthChecksMissing: failover(ALLOW_HEALTH_CHECKS, "awaitsBalancer", "blocksSwitchover"),
  "healthChecksMissing: no listener": failover(OPEN_PROBE),
  ownHealthChecksMissing: none(
    `${ALLOW_HEALTH_CHECKS}. If no load balancer outside the cluster uses the probe, select another address driver, such as arp`,
    "failsDoctor",
  ),
  "ownHealthChecksMissing: no listener": none(OPEN_PROBE),
  arpInCloud: none(
    "select a cloud driver with `mirrorfarm address use {driver} --settings FILE` (see docs/reference/address-drivers.md), or use a load balancer instead of a virtual IP, as `mirrorfarm protect --cloud-address` does",
    "failsDoctor",
  ),
  publicAddressStays: none(
    `let the address follow the module: under the address driver by-module, give its entry \`public\` with the driver {driver} (see "Your own address driver" in docs/guides/protect.md). ${CLOSE_PORTS}`,
    ...UNSAFE,
    "failsDoctor",
  ),
  "publicAddressStays: cloud address": none(
    `let the address follow the module with \`mirrorfarm address update {moduleId}\`. ${CLOSE_PORTS}`,
  ),

  // Configuration
  installFailed: service(
    "correct this node (the installation is retried), or install a corrected version",
  ),
  "installFailed: earlier version loaded": none(
    "correct this node (the installation is retried), install a corrected version, or run `mirrorfarm module rollback {moduleId}`",
  ),
  loadFailed: service(""),
  configurationRefused: failover(""),
  versionMismatch: failover(
    "run `mirrorfarm module restart {moduleId}`",
    "blocksResync",
    "symptomOfPeerDown",
  ),
  "versionMismatch: file or directory": failover(
    "move the wrong one away, then run `mirrorfarm module restart {moduleId}`",
  ),

  // Agent and control plane
  releaseUnsupported: none(
    "upgrade {nodeId} to 0.6.0 first, by hand and one release at a time (see docs/guides/upgrade.md)",
    "rulesOutProtected",
    "failsDoctor",
  ),
  agentReloading: failover(""),
  reloadPending: none(""),
  keyRevoked: service("shut the machine down, or join it again with a new token"),
  certificateRenewalFailed: none(RENEW),
  certificateExpired: failover(RENEW, "breaksPeerLink", "blocksMove"),
  recoveryIncomplete: none(
    "on each of these nodes, run the line that the recovery printed, or replace or remove a lost node",
  ),
  regionUnreachable: none(
    "check AWS Health, and allow outbound HTTPS to this endpoint",
    "inconclusive",
  ),
  pushUnavailable: none(
    "allow WebSockets to {host} in the node's proxy and firewall; a VPC endpoint for execute-api must not use private DNS",
  ),
  controlPlaneOnNode: none(
    "move the control plane to a third machine (see docs/guides/self-host.md), or run it on AWS with `mirrorfarm deploy`",
    "failsDoctor",
  ),
  controlPlaneUnreachable: none(
    "restore it or the route to it: an automatic failover needs its vote",
    "failsLocalDoctor",
  ),

  // Machine
  stateDiskUnwritable: failover(`repair or remount it; ${UNTIL_WRITABLE}`),
  "stateDiskUnwritable: full": failover(
    `free space on it, but delete nothing in {path}; ${UNTIL_WRITABLE}`,
  ),
  dnsFailing: none("check the DNS records, and the servers in /etc/resolv.conf"),
  clockWrong: none("synchronize both clocks with NTP"),
  logDropped: none("run `systemctl restart systemd-journald`"),
  descriptorsLow: none("use lsof to find the program that keeps so many replicated files open"),
  cpuOverloaded: none("find the load with top, or add CPUs"),
  memoryLow: none("find the largest processes with top, or add memory"),
  // A module that needs the mechanism repeats the problem with the impact `failover`.
  selfTestUnit: none(RETEST, "failsDoctor"),
  selfTestAddress: none(RETEST, "failsDoctor"),
  selfTestPortRules: none(RETEST, "failsDoctor"),
  selfTestFarmRules: none(RETEST, "failsDoctor", "farmOnly"),
  selfTestMount: none(RETEST, "failsDoctor", "mirrorOnly", "blocksMove"),
};
