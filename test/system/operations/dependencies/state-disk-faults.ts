import { eventually } from "../../../site/use-site.ts";
import { type DependencyFault, EVENTS, type TestCase } from "./dependency-fault.ts";

const STATE = "/var/lib/mirrorfarm /var/lib/mirrorfarm-public";
const JUNK = "/srv/junk";

type FaultScripts = { readonly begin: string; readonly end: string };

/** Simulates a runaway writer, which immediately consumes any space that is freed. */
const runaway = (fill: string): FaultScripts => ({
  begin: `mkdir ${JUNK}; cat >/run/fill <<'END'
cd ${JUNK}; n=0
while :; do ${fill}; touch /run/filled; sleep 0.05; done 2>/dev/null
END
    systemd-run -q -u filler bash /run/fill; until [ -e /run/filled ]; do sleep 0.1; done`,
  end: `systemctl stop filler || true; rm -rf ${JUNK} /run/filled`,
});

const FULL = runaway(
  "[ -e a ] || fallocate -l $(($(df -k --output=avail . | tail -1)))K a; cat /dev/zero >>b",
);

const NO_INODES = runaway("while true >$n; do n=$((n + 1)); done");
const READ_ONLY: FaultScripts = {
  begin: `for path in ${STATE}; do mount --bind -o ro $path $path; done`,
  end: `for path in ${STATE}; do ! mountpoint -q $path || umount --lazy $path; done`,
};

const bothNodes = ({ node, peer }: TestCase): string[] => [node, peer];

const stateDiskFault = (
  condition: string,
  fault: FaultScripts,
  targets = bothNodes,
): DependencyFault => ({
  name: `state disk ${condition}`,
  statusMessage: new RegExp(`state disk \\S+ is ${condition}`),
  events: [...EVENTS, "secondary rebooted"],
  // The agent handles a lack of inodes as it does a full disk.
  releaseEvents: fault === NO_INODES ? [] : [...EVENTS, "secondary rebooted"],
  async inject(testCase) {
    const { site } = testCase;
    await Promise.all(targets(testCase).map((node) => site.on(node, fault.begin)));
    for (const node of targets(testCase)) {
      await eventually(() => site.on(node, "mirrorfarm --local status")).toContain(
        `is ${condition}`,
      );
    }
  },
  async repair(testCase) {
    for (const node of targets(testCase)) {
      await testCase.site.boot(node);
      await testCase.site.on(node, fault.end);
    }
  },
});

export const STATE_DISK_FAULTS: readonly DependencyFault[] = [
  stateDiskFault("full", FULL),
  // A lab machine needs free inodes to boot.
  stateDiskFault("out of inodes", NO_INODES, (testCase) =>
    testCase.event === "agent reloaded" ? bothNodes(testCase) : [testCase.node],
  ),
  stateDiskFault("read-only", READ_ONLY),
  {
    name: "control plane's disk full",
    statusMessage: /control plane's disk is full/,
    isMessageLocal: true,
    // A witness that cannot save a vote grants none.
    waitsForRepair: ["secondary lost", "primary lost"],
    async inject({ site }) {
      // A restart empties the write-ahead log, whose space SQLite would otherwise reuse for a while.
      await site.on("control", "systemctl restart mirrorfarm-server");
      await eventually(() => site.tryCli("status")).toMatchObject({ stderr: "" });
      await site.on("control", FULL.begin);
    },
    repair: ({ site }) => site.on("control", FULL.end),
  },
];
