/** Clients must not get the data of a copy that is retired or in doubt. Each test has its own module. */
// @module-tag extra
import { describe, expect, onTestFinished, test } from "vitest";
import { installPackages } from "../../site/packages.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const PAIR = ["node1", "node2"];
/** A node's root is an overlay, and these containers need no network. */
const DOCKER_SETTINGS = '{"storage-driver":"vfs","bridge":"none","iptables":false}';

describe("old copies", { timeout: 600_000 }, () => {
  const site = useSite({ nodes: 3 });
  const get = (node: string, port: number): Promise<string> =>
    site.on("client", `curl -fs -m 2 ${site.lab.network.address(node)}:${port} || echo down`);
  const configure = (name: string, services: string, directories: string): string =>
    `module create ${name} --template mirror --set services=${services} --set directories=${directories}`;

  async function addServer(name: string, port: number): Promise<void> {
    for (const node of PAIR) {
      await site.addUnit(node, name, `ExecStart=python3 -m http.server -d /srv/${name} ${port}`);
      await site.on(node, `mkdir /srv/${name}; systemctl enable ${name}`);
    }
    await site.on("node1", `echo good >/srv/${name}/index.html`);
  }

  async function start(name: string): Promise<void> {
    await site.cli(`module start ${name} --data-from node1`);
    await site.waitForHealth(name, "Protected");
  }

  async function reboot(node: string): Promise<void> {
    await site.machine(node).shutDown();
    await site.boot(node);
  }

  test("backups to an unshared directory continue after a move, and a lost one is reported", async () => {
    await site.onNodes("mkdir /srv/files");
    await site.install("files", {}, `--nodes ${PAIR}`);
    await start("files");
    await site.cli("backup enable files --to /srv/backups");
    await site.cli("backup now files");
    const output = await site.cli("module move files --from node2 --to node3 2>&1");
    expect.soft(output).toContain("the backups that node2 took stay there");
    expect.soft(output).not.toContain("units will not start");
    await site.cli("backup now files");
    expect(await site.cli("backup ls files")).toContain("node3");
    await site.on("node3", "rm -r /srv/backups");
    await expect(site.cli("backup now files")).rejects.toThrow("restore the original repository");
    expect(await site.cli("module uninstall files --yes --confirm files 2>&1")).not.toContain(
      "units",
    );
  });

  test("Docker no longer starts the container of a retired copy, but still starts the others", async () => {
    await site.onNodes(`mkdir -p /etc/docker; echo '${DOCKER_SETTINGS}' >/etc/docker/daemon.json`);
    await installPackages(site, ["docker.io", "busybox-static"], PAIR);
    await site.onNodes("mkdir /srv/box");
    const run = (name: string, source: string): string =>
      `docker run -d --name ${name} --restart always --stop-timeout 0 --network host -v ${source}:/data box /busybox sleep 1d`;
    for (const node of PAIR)
      await site.on(
        node,
        `systemctl enable --now docker; tar -C /bin -c busybox | docker import - box
      ${run("box", "/srv/box")}; ${run("other", "/srv")}; docker stop box other`,
      );
    // A container that mounts /srv would block the later modules.
    onTestFinished(async () => {
      for (const node of PAIR)
        await site.on(node, "docker rm -f box other; systemctl disable --now docker containerd");
    });
    const scripts = { start_prim: "docker start box", stop_prim: "docker stop box" };
    await site.install("box", { scripts }, `--nodes ${PAIR}`);
    await start("box");
    await site.cli("module uninstall box --yes --confirm box");
    const running = "systemctl restart docker; docker ps --format '{{.Names}}' | sort | xargs";
    expect(await site.on("node2", running)).toBe("other");
    const remedy = /docker update \S+ \w+/.exec(site.journal("node2"))?.[0];
    expect(await site.on("node2", `${remedy} >/dev/null; ${running}`)).toBe("box other");
  });

  test("units that are dropped with their directory start only on the last primary, until a rollback", async () => {
    await addServer("shop", 8080);
    await addServer("mail", 8081);
    await site.onNodes(
      `printf '[Timer]\\nOnActiveSec=1\\n[Install]\\nWantedBy=timers.target\\n' >/etc/systemd/system/mail.timer`,
    );
    for (const node of PAIR) await site.on(node, "systemctl enable mail.timer");
    await site.cli(
      `${configure("shop", "shop,mail", "/srv/shop,/srv/mail")} --nodes ${PAIR} --data-from node1`,
    );
    await site.waitForHealth("shop", "Protected");
    await site.cli(configure("shop", "shop", "/srv/shop"));
    await site.cli("module restart shop");
    await site.waitForHealth("shop", "Protected");
    await site.on("node1", "systemctl start mail");
    await eventually(() => get("node1", 8081)).toBe("good");
    const states = (node: string) => site.on(node, "systemctl is-active mail mail.timer | xargs");
    await reboot("node2");
    expect(await states("node2")).toBe("inactive inactive");
    await site.waitForHealth("shop", "Protected");
    await site.cli("module stop shop");
    await site.cli("module rollback shop");
    await start("shop");
    await site.cli("module switch shop");
    await eventually(() => get("node2", 8081)).toBe("good");
    await site.cli("module uninstall shop --yes --confirm shop");
    await reboot("node1");
    expect(await states("node1")).toBe("inactive inactive");
  });

  test("a running unit that a version adds is stopped gracefully", async () => {
    await addServer("blog", 8083);
    const script = "trap 'sleep 1; echo saved >/root/cache; exit' TERM; sleep 1d & wait";
    for (const node of PAIR)
      await site.addUnit(node, "cache", `ExecStart=sh -c "${script}"`, "KillMode=mixed");
    await site.cli(`${configure("blog", "blog", "/srv/blog")} --nodes ${PAIR} --data-from node1`);
    await site.waitForHealth("blog", "Protected");
    await site.on("node1", "systemctl start cache");
    await site.onNodes("mkdir /srv/cache; hostname >/srv/cache/file");
    const { stderr } = await site.tryCli(configure("blog", "blog,cache", "/srv/blog,/srv/cache"));
    await site.on("control", /apply it with: (.*)/.exec(stderr)?.[1] ?? "false");
    await site.waitForHealth("blog", "Protected");
    expect(await site.on("node1", "cat /root/cache")).toBe("saved");
  });

  test("a reboot of the primary does not hand over to a copy that differs", async () => {
    await addServer("web", 8082);
    await site.cli(`${configure("web", "web", "/srv/web")} --nodes ${PAIR} --data-from node1`);
    await site.waitForHealth("web", "Protected");
    await site.on(
      "node2",
      "unshare -m sh -ec 'umount -l /srv/web; echo evil >/srv/web/index.html'",
    );
    expect((await site.tryCli("replication verify web")).code).toBe(1);
    await expect(site.on("node1", "mirrorfarm --local module stop web")).rejects.toThrow(
      "would switch over to node2",
    );
    await site.machine("node1").shutDown();
    const { witness } = await site.waitForView(
      "web",
      (view) =>
        view.witness?.primary !== "node1" || JSON.stringify(view).includes("would have taken over"),
    );
    expect([witness?.primary, await get("node2", 8082)]).toEqual(["node1", "down"]);
    await site.boot("node1");
    await eventually(() => get("node1", 8082)).toBe("good");
    await site.module("web").waitForStates({ node1: "PRIM", node2: "SECOND" });
    await site.waitForView("web", ({ maintenance }) => maintenance === null);

    await site.machine("node1").shutDown();
    await site.cli("module maintenance off web");
    await eventually(() => get("node2", 8082)).not.toBe("down");
    await site.boot("node1");
  });

  test("after a stop and the package's removal, only the last primary can serve", async () => {
    await addServer("wiki", 8084);
    await site.cli(`${configure("wiki", "wiki", "/srv/wiki")} --nodes ${PAIR} --data-from node1`);
    await site.waitForHealth("wiki", "Protected");
    await site.cli("module stop wiki");
    await site.on("node1", "dpkg -r mirrorfarm; systemctl start wiki");
    await eventually(() => get("node1", 8084)).toBe("good");
    const { witness } = await site.waitForView("wiki", () => true);
    expect(witness?.inSync).toEqual(["node1"]);
    await site.on("node2", "dpkg -r mirrorfarm; systemctl start wiki");
    expect(await site.on("node2", "systemctl is-active wiki || true")).toBe("inactive");
  });
});
