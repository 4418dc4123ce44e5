/** Sets up a test cluster with a module template's application, installed as a plain service. */
import { waitFor } from "../../../lab/command.ts";
import { installPackages } from "../../../site/packages.ts";
import type { Site } from "../../../site/site.ts";
import { useSite } from "../../../site/use-site.ts";
import { APPLICATIONS, type Application, VIP } from "./applications.ts";

const WAIT_MS_MAX = 120_000;
export const TEMPLATES = Object.keys(APPLICATIONS);
/** JSON: a root directory for each node, where they differ. */
const ROOTS = process.env["MIRRORFARM_NODE_ROOTS"];

export function useApplication(template: string): { site: Site; application: Application } {
  const application = APPLICATIONS[template]?.();
  if (application === undefined) throw new Error(`no application for the module ${template}`);
  const { packages, mountPoint, install, seed } = application;
  const options = {
    disks: mountPoint ? [mountPoint] : [],
    diskMiB: 4096,
    root: ROOTS === undefined ? undefined : JSON.parse(ROOTS),
  };
  const site = useSite(options, async (site) => {
    await site.up();
    if (packages) await installPackages(site, packages);
    await site.onNodes(install);
    if (seed) await site.on("node1", seed);
    await site.onNodes("sync -f /srv");
  });
  return { site, application };
}

export const createCommand = (
  template: string,
  { values, write }: Application,
  overrides = {},
  dataFrom = "node1",
): string =>
  [
    `module create app --template ${template}`,
    ...Object.entries({ vip: VIP, ...values, ...overrides }).map(
      ([name, value]) => `--set '${name}=${value}'`,
    ),
    write ? `--data-from ${dataFrom}` : "--start",
  ].join(" ");

/** Runs a script on the client. Returns its output, or null if the application did not respond. */
export async function request(
  { lab }: Site,
  script: string,
  argument = "",
  seconds = 4,
): Promise<string | null> {
  const { code, stdout } = await lab
    .machine("client")
    .exec(["timeout", `${seconds}`, "bash", "-ec", script, "client", argument]);
  return code === 0 ? stdout.trim() : null;
}

export const read = (site: Site, application: Application): Promise<string> =>
  waitFor("an answer", () => request(site, application.read), WAIT_MS_MAX, 300);
