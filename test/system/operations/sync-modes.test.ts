import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { followRemedy } from "../../site/remedy.ts";
import { useSite } from "../../site/use-site.ts";

/** The agent measures whole minutes. */
const HEAD_START_MS = 45_000;
const WRITER =
  "systemd-run --unit=writer sh -c 'while :; do dd if=/dev/zero of=/srv/app/busy bs=1 count=10000; done'";

const site = useSite();

test(
  "status names the waits that the mode disk avoids, and its remedy selects it",
  EXTRA,
  async () => {
    const app = await site.protect("app", {
      directories: ["/srv/app"],
      scripts: { start_prim: WRITER, stop_prim: "systemctl stop writer || true" },
    });
    await sleep(HEAD_START_MS);
    await followRemedy(site, /waiting for changes/);
    await site.waitForHealth("app", "Protected");
    const { nodes } = await app.view();
    expect(nodes.map(({ report }) => report?.replication?.sync)).toEqual(["disk", "disk"]);
    expect(await site.cli("replication mode app disk")).toBe("app already uses the mode disk");
  },
);
