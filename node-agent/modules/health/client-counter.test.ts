import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { IS_PRIVILEGED } from "../../platform/testing/privileges.ts";

test.runIf(IS_PRIVILEGED)(
  "new and established connections count, unless they are local, blocked or bare checks (needs root)",
  () => {
    const scenario = fileURLToPath(new URL("testing/counter-scenario.ts", import.meta.url));
    const args = ["--net", "--mount", process.execPath, scenario];
    expect(
      JSON.parse(execFileSync("unshare", args, { encoding: "utf8", timeout: 50_000 })),
    ).toEqual({
      container: ["accepting, idle: 10.9.0.2", "accepting, busy: 10.9.0.2"],
      probes: [
        "stopped: 10.9.0.2",
        "stopped: ",
        ...Array(3).fill("stopped: 10.9.0.2"),
        // Forwarding is off, so routing drops the attempt before any firewall does.
        "stopped: ",
      ],
      idlePool: "accepting, idle: 10.9.0.2",
      otherPool: "accepting, idle: ",
      busyPool: "accepting, busy: fd00::2",
      lockedOutPool: "fd00::2 is unanswered",
      rejectedPool: "10.9.0.2 is unanswered",
      ipv4: 1,
      ipv6: 1,
      onlyReading: 1,
      otherAddress: 0,
      localChecker: 0,
      healthCheck: 0,
      dropped: 0,
      rejected: 0,
      replyDropped: 0,
      flushed: "unknown",
      emptied: "unknown",
      left: "",
    });
  },
  60_000,
);
