/** Random changes of an administrator on the serving node, checked by a comparison from outside. */
import { hash } from "node:crypto";
import { lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { Prng } from "../../simulation/sim/prng.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const SEED = Number(process.env["SIM_SEED"] ?? 1);
const CHANGES = 200;
const FOLDERS = [
  ...[
    "/etc",
    "/etc/sudoers.d",
    "/etc/sysctl.d",
    "/etc/systemd/system/shop.service.d",
    "/opt",
    "/home",
  ],
  ...[
    "/usr/local/bin",
    "/usr/local/share/ca-certificates",
    "/usr/lib",
    "/usr/share/misc",
    "/var/lib",
    "/var/www",
  ],
];
const PACKAGED = [
  ...[
    "/etc/issue",
    "/etc/bash.bashrc",
    "/etc/host.conf",
    "/etc/gai.conf",
    "/usr/bin/tac",
    "/usr/bin/factor",
  ],
  ...[
    "/usr/bin/pinky",
    "/usr/bin/ptx",
    "/usr/share/base-files/motd",
    "/usr/share/common-licenses/BSD",
  ],
];

const site = useSite();

function randomChanges(): string[] {
  const random = new Prng(SEED);
  const paths = [...PACKAGED];
  return Array.from({ length: CHANGES }, (_, index) => {
    const [old, added] = [random.pick(paths), `${random.pick(FOLDERS)}/made${index}`];
    const change = random.pick([
      `echo ${index} >${added}`,
      `mkdir -p ${added}/a/b; echo ${index} >${added}/a/b/c`,
      `head -c 300000 /dev/urandom >${added}`,
      `ln -s made${index + CHANGES} ${added}`,
      `mv ${old} ${added}`,
      `echo '# ${index}' >>${old}`,
      `cp -p ${old} /tmp/before; sed -i y/aeiou/eioua/ ${old}; touch -r /tmp/before ${old}`,
      `chmod ${random.pick(["600", "750", "4755"])} ${old}`,
      `chown -h daemon: ${old}`,
      `rm -r ${old}`,
      `useradd --system user${index}`,
      `mkdir /var/log/made${index}`,
    ]);
    if (change.includes(added)) paths.push(added);
    return `{ ${change}; } 2>/dev/null || true`;
  });
}

/** Each path that a change can reach, and the node's users. */
function outsideView(node: string): Map<string, string> {
  const view = new Map<string, string>();
  const visit = (path: string): void => {
    const local = site.machine(node).path(path);
    const stats = lstatSync(local, { throwIfNoEntry: false });
    if (stats === undefined) return;
    let content = "";
    if (stats.isSymbolicLink()) content = readlinkSync(local);
    else if (stats.isFile()) content = hash("sha256", readFileSync(local));
    view.set(path, `${stats.mode} ${stats.uid} ${stats.gid} ${content}`);
    if (stats.isDirectory() && path.includes("/made"))
      for (const name of readdirSync(local)) visit(`${path}/${name}`);
  };
  for (const folder of [...FOLDERS, "/var/log"])
    for (const name of readdirSync(site.machine(node).path(folder)))
      if (name.startsWith("made")) visit(`${folder}/${name}`);
  for (const path of PACKAGED) visit(path);
  for (const name of readFileSync(site.machine(node).path("/etc/passwd"), "utf8").match(
    /^[^:]+/gm,
  ) ?? [])
    view.set(`user ${name}`, "");
  return view;
}

function outsideDifferences(): string[] {
  const [one, other] = [outsideView("node1"), outsideView("node2")];
  return [...new Set([...one.keys(), ...other.keys()])].filter(
    (key) => one.get(key) !== other.get(key),
  );
}

async function unnamed(): Promise<string[]> {
  const { details } = JSON.parse(await site.cli("module sync shop --dry-run --json 2>/dev/null"));
  const named: string[] = details.map((line: string) => /^(?:user )?\S+/.exec(line)?.[0]);
  return outsideDifferences().filter(
    (key) => !named.some((one) => `${key}/`.startsWith(`${one}/`)),
  );
}

test(
  `each of ${CHANGES} random changes is named, and a sync then applies it (seed ${SEED})`,
  EXTRA,
  async () => {
    await site.addUnit(
      "node1",
      "shop",
      "StateDirectory=shop",
      "ExecStart=python3 -m http.server -d /var/lib/shop 8080",
    );
    await site.on(
      "node1",
      "systemctl start shop; curl -fsS --retry 30 --retry-connrefused --retry-delay 1 localhost:8080",
    );
    await site.cli("protect shop --node node1 --vip 10.77.0.50 --yes");
    await site.onNodes(`mkdir -p ${FOLDERS.join(" ")}`);
    await site.cli("module sync shop --all");
    await eventually(() => site.cli("status")).not.toContain("differs from");
    const changes = randomChanges();
    // The second half also edits and deletes files that both nodes have.
    for (const half of [changes.slice(0, CHANGES / 2), changes.slice(CHANGES / 2)]) {
      await site.on("node1", half.join("\n"));
      await eventually(() => site.cli("status")).toContain("system differs from node1");
      expect(outsideDifferences().length).toBeGreaterThan(CHANGES / 10);
      expect(await unnamed()).toEqual([]);
      expect((await site.tryCli("doctor shop")).stdout).not.toMatch(/would work|all checks pass/);
      await site.cli("module sync shop --all --path /home /var/lib /var/www");
      // No sync removes a package's file.
      const lost = PACKAGED.filter(
        (path) => !outsideView("node1").has(path) && outsideView("node2").has(path),
      );
      expect(outsideDifferences()).toEqual(lost);
      await site.on("node2", `rm -f ${lost.join(" ")}`);
      await eventually(() => site.cli("status")).not.toContain("differs from");
    }
  },
);
