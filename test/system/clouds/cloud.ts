/** A test cloud: an operator's workstation, and lab machines that act as the emulated provider's VMs. */
import { statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  API_URL,
  BALANCER,
  HOST,
  INTERNET_CLIENT,
  INTERNET_OPERATOR,
  PUBLIC_BALANCER,
  PUBLIC_RANGE,
  type Vm,
  type VmAction,
} from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import manifest from "../../../package.json" with { type: "json" };
import { ROOT } from "../../../packaging/sources.ts";
import { must } from "../../lab/command.ts";
import { buildDist, buildProgramIn, debianPackage } from "../../setup/shared-builds.ts";
import { psql } from "../../site/databases.ts";
import { Site, type SiteOptions } from "../../site/site.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { eventually } from "../../site/use-site.ts";
import { awsCli } from "../outside/tools.ts";
import { firstBoot } from "./first-boot.ts";
import { Workstation } from "./workstation.ts";

/** A first boot would otherwise retry the stopped control plane for ten minutes. */
const ACTIONS_END_MS_MAX = 30_000;

/** Stands in for DHCP. A machine's namespace also keeps its routing rules through a boot. */
export const KEEP_ROUTE = `printf '%s\\n' [Unit] 'ConditionPathExists=!/run/node' DefaultDependencies=no Before=sysinit.target [Service] Type=oneshot \\
    'ExecStart=-ip rule delete priority 1' 'ExecStart=ip route replace default via ${HOST}' [Install] WantedBy=sysinit.target > /etc/systemd/system/gateway.service
  systemctl enable -q --now gateway; sync -f /etc`;

export class Cloud {
  readonly site: Site;
  /** Set by `up`. */
  workstation!: Workstation;
  /** Performs the actions on nodes that are no machines of the site. */
  readonly otherNodes = new Map<string, (action: VmAction) => Promise<void>>();
  /** See `FirstBoot`. */
  imageScript: string | undefined;
  readonly #vms = new Map<string, Vm>();
  /** Each node's latest boot or stop. The next action on that node waits for it. */
  readonly #pendingActions = new Map<string, Promise<void>>();

  constructor(nodes = 2, disk = "/data", options: SiteOptions = {}) {
    this.site = new Site({ nodes, disks: [disk], ...options });
  }

  /** Only the npm package can deploy to AWS. */
  async up(cli: "npm" | "deb"): Promise<void> {
    if (cli === "npm") await buildDist();
    await this.site.bootMachines();
    await this.site.on(
      "control",
      `for one in ${BALANCER} ${PUBLIC_BALANCER}; do ip address add $one/24 dev eth0; done`,
    );
    const { folder, network } = this.site.lab;
    this.workstation = new Workstation(join(folder, "home"), network.namespacePath("control"));
    await this.workstation.start((action) => this.#enqueue(action));
    if (cli === "deb") {
      this.workstation.install("mirrorfarm", `${await buildProgramIn(folder)}/bin/mirrorfarm`);
      return;
    }
    this.workstation.install("mirrorfarm", `node ${join(ROOT, manifest.bin.mirrorfarm)}`);
    this.workstation.install("aws", await awsCli());
  }

  async down(): Promise<void> {
    this.workstation?.stop();
    const timeout = sleep(ACTIONS_END_MS_MAX, null, { ref: false });
    await Promise.race([Promise.allSettled(this.#pendingActions.values()), timeout]);
    await this.site.down();
  }

  logs(): string {
    return `${this.site.logs()}\n${this.workstation.read("transcript").slice(-8_000)}`;
  }

  async #enqueue(action: VmAction): Promise<void> {
    if (action.kind === "ready") return;
    const node = action.kind === "boot" ? action.vm.node : action.node;
    const done = Promise.allSettled([this.#pendingActions.get(node)]).then(async () => {
      const perform = this.otherNodes.get(node);
      if (perform !== undefined) return perform(action);
      if (action.kind === "script") return void (await this.site.on(node, action.script));
      if (action.kind === "resize") return this.#growDataDisk(node, action.dataDiskGb);
      if (action.kind === "power") {
        if (action.to === "off") return this.site.machine(node).shutDown();
        return action.to === "on" ? this.site.boot(node) : this.site.powerOff(node);
      }
      const previous = this.#vms.get(node);
      this.#vms.set(node, action.vm);
      await this.#growDataDisk(node, action.vm.dataDiskGb);
      return firstBoot(this.site, {
        ...action,
        previous,
        imageScript: this.imageScript,
        publicCa: this.workstation.read("public-ca.crt"),
      });
    });
    this.#pendingActions.set(node, done);
    await done;
  }

  /** The image is sparse. */
  async #growDataDisk(node: string, gigabytes: number): Promise<void> {
    const device = this.site.machine(node).deviceOf("/data");
    const image = (await must("losetup", ["-n", "-O", "BACK-FILE", device])).trim();
    if (statSync(image).size >= gigabytes * 2 ** 30) return;
    truncateSync(image, gigabytes * 2 ** 30);
    await must("losetup", ["--set-capacity", device]);
  }

  /** Makes the control machine the VPC's router, which forwards routed addresses. */
  async enableRouting(): Promise<void> {
    const { site } = this;
    await site.on(
      "control",
      "cd /proc/sys/net/ipv4; echo 1 > ip_forward; echo 0 | tee conf/*/send_redirects",
    );
    await site.on("client", `ip route replace 10.99.0.0/16 via ${HOST}`);
    // The agent puts a routed address on the interface of the default route, which every VM has.
    await site.onNodes(`ip route replace default via ${HOST}`);
  }

  /** Puts the client and the workstation on the internet too. The nodes' default route also survives their reboots. */
  async enableInternet(): Promise<void> {
    const { site } = this;
    await this.enableRouting();
    await site.on(
      "control",
      `ip address replace ${INTERNET_OPERATOR} dev eth0
       ip route replace ${PUBLIC_RANGE} dev eth0 src ${INTERNET_OPERATOR}
       ip route replace ${INTERNET_CLIENT} via ${site.lab.network.address("client")}`,
    );
    await site.on(
      "client",
      `ip address replace ${INTERNET_CLIENT} dev eth0
       ip route replace ${PUBLIC_RANGE} via ${HOST} src ${INTERNET_CLIENT}`,
    );
    await site.onNodes(KEEP_ROUTE);
  }

  /** Joins the two VMs of an existing account, each with its metadata service. */
  async joinExistingVms(platform: Vm["cloud"], metadataUrls: readonly string[]): Promise<void> {
    const { site, workstation } = this;
    for (const [index, { name }] of site.nodes.entries()) {
      const option = `--platform ${platform}=${metadataUrls[index]}`;
      site.write(name, "/etc/public-ca.crt", workstation.read("public-ca.crt"));
      await site.on(
        name,
        `sed -i 's|--platform none|${option}|' /etc/mirrorfarm/agent.conf
        echo NODE_EXTRA_CA_CERTS=/etc/public-ca.crt >> /etc/mirrorfarm/agent.conf
        mkdir -p /etc/ssl/certs; cat /etc/public-ca.crt >> /etc/ssl/certs/ca-certificates.crt`,
      );
      await site.installPackage(name);
    }
    const nodes = site.nodes.map(({ name }) => `${name}=${site.lab.network.address(name)}`);
    const output = await workstation.type(`mirrorfarm cluster create prod ${nodes.join(" ")}`);
    await site.join(
      output.replace(/^f=/gm, "f=; export NODE_EXTRA_CA_CERTS=/etc/public-ca.crt; f="),
    );
    await eventually(() => workstation.type("mirrorfarm status --json")).not.toMatch(
      /"lastReportAtMs": ?null/,
    );
  }

  /** Waits for the first boots that have begun. */
  async booted(): Promise<void> {
    await Promise.all(this.#pendingActions.values());
  }

  async startServer(): Promise<void> {
    await this.workstation.startServer(await debianPackage(this.site.lab.folder));
  }

  /** Replaces VMs and keeps their data disks, as an Auto Scaling group does. */
  async replaceVms(...nodes: readonly string[]): Promise<void> {
    for (const node of nodes)
      await this.workstation.type(`curl -fsS -X POST ${API_URL}/lab/replace/${node}`);
    await this.booted();
  }

  /** The nodes that have passed the load balancer's probes. */
  async healthyNodes(): Promise<string[]> {
    return JSON.parse(await this.workstation.type(`curl -fsS ${API_URL}/lab/healthy`));
  }

  /** Parses the endpoint and the password from the output of `cluster create`. */
  connectionIn(output: string): Record<"host" | "port" | "password", string> {
    const [, host = "", port = ""] = /^Endpoint: (\S+):(\d+)/m.exec(output) ?? [];
    const file = /password in (.+)$/m.exec(output)?.[1];
    return { host, port, password: file === undefined ? "" : this.workstation.read(file).trim() };
  }

  sqlClient(output: string): SqlClient {
    const { host, port, password } = this.connectionIn(output);
    const client =
      port === "3306"
        ? `mariadb --no-defaults -BnN --skip-reconnect -h${host} -uapp -p${password} app`.split(" ")
        : psql(`host=${host} port=${port} user=app password=${password}`);
    return new SqlClient({ name: "db", client }, this.site.lab.network.namespacePath("client"));
  }
}
