/** A module of the template `machine` on a site, with a server that flushes each order. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "#model/shared/shell-word.ts";
import { must } from "../../../lab/command.ts";
import { serveRepository } from "../../../site/apt-repository.ts";
import type { Site } from "../../../site/site.ts";

export const SOURCE = "/srv/root.tar";
export const TOOLS = ["systemd-container", "e2fsprogs", "conntrack"];
const UNIT = "[Service]\nExecStart=perl /srv/orders.pl\n[Install]\nWantedBy=multi-user.target\n";
export const APT_SOURCE = `rm -f /etc/apt/sources.list $(grep -rli proxy /etc/apt/apt.conf.d)
  echo 'deb [trusted=yes] http://10.77.0.10:8000 ./' >/etc/apt/sources.list.d/site.list; apt-get -q update`;

/** Offers the packages that the template installs, and gives node1 a tarball of `root` with the server. */
export async function prepareNodes(site: Site, root: string): Promise<void> {
  await serveRepository(site, TOOLS);
  await site.onNodes(APT_SOURCE);
  const node = site.machine("node1");
  await must("tar", ["-C", root, "--exclude=./var/cache/apt/*", "-cf", node.path(SOURCE), "."]);
  await site.on("node1", "mkdir -p /tmp/more/{srv,etc/systemd/system/multi-user.target.wants}");
  copyFileSync(join(import.meta.dirname, "orders.pl"), node.path("/tmp/more/srv/orders.pl"));
  site.write("node1", "/tmp/more/etc/systemd/system/orders.service", UNIT);
  await site.on(
    "node1",
    `cd /tmp/more; ln -s ../orders.service etc/systemd/system/multi-user.target.wants/
    touch srv/orders; tar -rf ${SOURCE} .`,
  );
  await site.onNodes("sync -f /srv");
}

export class TestMachine {
  readonly #site: Site;
  readonly name: string;
  readonly address: string;

  constructor(site: Site, name: string, address: string) {
    this.#site = site;
    this.name = name;
    this.address = address;
  }

  get image(): string {
    return `/srv/machines/${this.name}/root.img`;
  }

  async create(settings = `--set vip=${this.address}`, size = "512M"): Promise<void> {
    await this.#site.cli(
      `module create ${this.name} --template machine --set source=${SOURCE} --set size=${size} \\
        --set ports=8080 ${settings} --data-from node1`,
    );
    await this.primary();
  }

  /** Waits until the module is Protected. */
  async primary(): Promise<string> {
    const { nodes } = await this.#site.waitForHealth(this.name, "Protected");
    return nodes.find(({ report }) => report?.state === "PRIM")?.nodeId ?? "";
  }

  async run(script: string, node?: string): Promise<string> {
    const command = `mirrorfarm shell ${this.name} -- bash -ec ${shellWord(script)}`;
    return await this.#site.on(node ?? (await this.primary()), command);
  }

  async install(packages: readonly string[]): Promise<void> {
    await serveRepository(this.#site, packages);
    await this.run(`${APT_SOURCE}; export DEBIAN_FRONTEND=noninteractive
      apt-get install -yqq --no-install-recommends ${packages.join(" ")}`);
  }

  /** Returns the client's address as the server sees it, or an empty string if there is no answer. */
  async order(text: string, from = "client", address = this.address): Promise<string> {
    const script = `exec 3<>/dev/tcp/${address}/8080; echo ${text} >&3; head -n 1 <&3`;
    return (await this.#site.tryOn(from, `timeout 2 bash -c '${script}'`)).stdout.trim();
  }
}
