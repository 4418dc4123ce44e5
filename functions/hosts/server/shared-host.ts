/** Lets the server and its nodes notice that they share a machine. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { Hono } from "hono";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import { HOST_HEADER, sharedHostProblem } from "#model/states/shared-host.ts";

const BOOT_ID = "/proc/sys/kernel/random/boot_id";
const NODE_IDENTITY = "/var/lib/mirrorfarm/node.json";

/** Undefined outside Linux, where no mirror runs. */
export const readBootId = (): string | undefined =>
  existsSync(BOOT_ID) ? readFileSync(BOOT_ID, "utf8").trim() : undefined;

export function sharedHostRoutes(bootId: string | undefined): Hono {
  if (bootId === undefined) return new Hono();
  const digest = createHash("sha256").update(bootId).digest("hex");
  return new Hono().use(enrolmentApi.installer.path, async (c, next) => {
    await next();
    c.header(HOST_HEADER, digest);
  });
}

/** Empty unless this machine has joined a cluster, which may belong to another control plane. */
export function nodeWarning(): string {
  if (!existsSync(NODE_IDENTITY)) return "";
  const { text, remedy } = sharedHostProblem("a node");
  return `warning: this machine has joined a cluster. If this server manages that cluster, ${text}.\n  fix: ${remedy}\n`;
}
