/** A server without Mirrorfarm that stores orders, and a client that sends them to its address throughout. */
import { copyFileSync, existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { type Finished, waitFor } from "../../../lab/command.ts";
import { serveRepository } from "../../../site/apt-repository.ts";
import type { Site, SiteOptions } from "../../../site/site.ts";
import { eventually } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { APT_SOURCE, TOOLS } from "./test-machine.ts";

export const SERVER = "node3";
export const ADDRESS = "10.77.0.13";
export const RECORD = "/var/lib/mirrorfarm/machine/adoption.json";
const ACKNOWLEDGED = "/srv/acknowledged";
const OUTPUT = "/srv/protect.txt";
const LINE_MS_MAX = 120_000;

/** In the machine, it changes files, waits for some orders, and fails. */
const PICKY = `[ -e /run/node ] || exit 0
  echo no dongle found; echo inside >/srv/added; rm /srv/gone
  before=$(wc -l </srv/orders); until [ "$(wc -l </srv/orders)" -gt $((before + 3)) ]; do sleep 0.2; done; exit 1`;

export const WITH_SERVER: SiteOptions = {
  nodes: 3,
  withoutPackage: [SERVER],
  root: await debianRoot(12, "minimal"),
  diskMiB: 4096,
  commandMsMax: 600_000,
};

/**
 * Runs `protect --machine --from`, and gives `paste` the line if one is printed. The result's `stdout`
 * has all output.
 */
export async function protectFrom(
  site: Site,
  options: string,
  paste = (line: string): Promise<unknown> => site.on(SERVER, line),
): Promise<Finished> {
  const file = site.lab.machine("control").path(OUTPUT);
  const output = (): string => (existsSync(file) ? readFileSync(file, "utf8") : "");
  rmSync(file, { force: true });
  let hasEnded = false;
  const job = site
    .tryCli(`protect --machine ${options} >${OUTPUT} 2>&1`)
    .finally(() => (hasEnded = true));
  const findLine = (): { line?: string } | null => {
    const [, line] = /^# Run on \S+\n(.*)\n/m.exec(output()) ?? [];
    if (line !== undefined) return { line };
    return hasEnded || output().includes("Inspecting") ? {} : null;
  };
  const { line } = await waitFor("the line for the server", findLine, LINE_MS_MAX);
  if (line !== undefined) await paste(line);
  const finished = { ...(await job), stdout: output() };
  if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(finished.stdout);
  return finished;
}

export class OldServer {
  readonly #site: Site;

  readonly #module: string;

  constructor(site: Site, module = "box") {
    this.#site = site;
    this.#module = module;
  }

  async install(packages: readonly string[] = [], address = ADDRESS): Promise<void> {
    const site = this.#site;
    await serveRepository(site, [...TOOLS, ...packages]);
    await site.onNodes(`${APT_SOURCE}; rm -f /usr/sbin/policy-rc.d; sync -f /`);
    copyFileSync(
      join(import.meta.dirname, "orders.pl"),
      site.machine(SERVER).path("/srv/orders.pl"),
    );
    await site.addUnit(SERVER, "orders", "ExecStart=perl /srv/orders.pl");
    await site.on(
      SERVER,
      `dpkg --purge libatomic1; apt-get install -yqq --no-install-recommends ${packages.join(" ")}
      rm -r /etc/mirrorfarm; touch /srv/orders; systemctl enable -q --now orders; sync -f / /srv`,
    );
    this.startClient(address);
  }

  startClient(address: string): void {
    const client = this.#site.lab.machine("client");
    copyFileSync(join(import.meta.dirname, "order-client.py"), client.path("/srv/order-client.py"));
    this.#site.write("client", ACKNOWLEDGED, "");
    client.start("orders", ["python3", "/srv/order-client.py", address, ACKNOWLEDGED]);
  }

  /** It works only outside a machine. */
  async addPickyService(): Promise<void> {
    const site = this.#site;
    site.write(SERVER, "/usr/local/bin/picky", PICKY);
    const picky = ["Type=oneshot", "RemainAfterExit=yes", "ExecStart=/bin/sh /usr/local/bin/picky"];
    await site.addUnit(SERVER, "picky", ...picky);
    await site.on(SERVER, "echo old >/srv/gone; systemctl start picky; sync -f / /srv");
  }

  protect(options = ""): Promise<Finished> {
    return protectFrom(
      this.#site,
      `--from ${ADDRESS} --name ${this.#module} --size 900M --yes ${options}`,
    );
  }

  get acknowledged(): string[] {
    const file = this.#site.lab.machine("client").path(ACKNOWLEDGED);
    return readFileSync(file, "utf8").split("\n").slice(0, -1);
  }

  /** `host` is the server, or the node whose machine serves. `since` is a count of earlier orders. */
  async expectAllOrders(host: string, since = 0): Promise<void> {
    const count = this.acknowledged.length;
    await eventually(() => this.acknowledged.length).toBeGreaterThan(count + 1);
    const expected = this.acknowledged.slice(since);
    const read = `${host === SERVER ? "" : `mirrorfarm shell ${this.#module} --`} cat /srv/orders`;
    const stored = new Set((await this.#site.on(host, read)).split("\n"));
    expect(expected.filter((order) => !stored.has(order))).toEqual([]);
  }

  async awaitSwitchOff(): Promise<void> {
    await eventually(() => this.#site.machine(SERVER).initPid).toBeNull();
    // The site's network namespace outlives a machine.
    await this.#site.lab.network.plug(SERVER, false);
  }

  /** Its boot does not finish. */
  async bootMoved(): Promise<void> {
    void this.#site.boot(SERVER).catch(() => undefined);
    const state = "systemctl is-active mirrorfarm-moved orders | xargs";
    await eventually(() => this.#site.on(SERVER, state)).toBe("activating inactive");
    await eventually(() => this.#site.on(SERVER, "ip -o link show up")).not.toContain("eth0");
  }
}
