/** An application keeps its host name and source address on whichever node serves. */
// @module-tag extra

import { expect, test } from "vitest";
import { NODE } from "../../site/site.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const VIP = "10.77.0.72";
const site = useSite({ controlPlane: "lambda" });

/** Prints the caller's names on one line, and its privileges and the results of restricted calls on the next. */
const REPORT = `#!/bin/sh
echo "$(uname -n) $(hostname -f 2>/dev/null) $(getent ahostsv4 node1 node1.test | cut -d ' ' -f 1 | sort -u | xargs) $1"
echo $(id) $(grep -E '^(Cap|NoNewPrivs|Seccomp:|SigIgn)' /proc/self/status) "$LD_LIBRARY_PATH" $(
  exec 2>/dev/null
  for attempt in "unshare --uts true" "nsenter --uts=/proc/self/ns/uts true" "hostname $(uname -n)" \\
    "setpriv --inh-caps=-all true"; do $attempt; echo $?; done)
`;
/** Answers each UDP request with the address from which its first connection reached `control`. */
const SERVER = `import { createSocket } from "node:dgram";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
const source = await text(connect(7000, "10.77.0.10"));
const socket = createSocket("udp4", (_, { port, address }) => socket.send(source, port, address));
socket.bind(7001);
`;
const MIRROR_PEER = `require("net").createServer((c) => c.end(c.remoteAddress)).listen(7000, "0.0.0.0")`;

const RUN = "/usr/local/bin/report";
const ONCE = ["Type=oneshot", "RemainAfterExit=yes"];
const SANDBOX = [
  "SystemCallFilter=@system-service",
  "SystemCallFilter=~@privileged @resources",
  "RestrictNamespaces=yes",
  "ProtectHostname=yes",
  "ProtectSystem=strict",
  "MemoryDenyWriteExecute=yes",
];
const UNITS: Readonly<Record<string, readonly string[]>> = {
  notify: [
    "Type=notify",
    "NotifyAccess=all",
    "User=nobody",
    "Environment=LD_LIBRARY_PATH=/opt/lib",
    `ExecStart=sh -c '${RUN} %H; systemd-notify --ready; exec sleep 7775'`,
  ],
  forking: ["Type=forking", `ExecStart=@/bin/sh node1 -c '${RUN} $$0; sleep 7775 &'`],
  bounded: [...ONCE, ...SANDBOX, "CapabilityBoundingSet=CAP_CHOWN", `ExecStart=${RUN} %H`],
  root: [...ONCE, "RestrictNamespaces=~uts", "ProtectHostname=yes", `ExecStart=${RUN} %H`],
  filtered: [
    ...ONCE,
    "User=nobody",
    "Environment=LD_LIBRARY_PATH=/opt/lib LANG=xx_XX",
    "SystemCallFilter=~capset:EACCES unshare prctl",
    `ExecStart=@/bin/sh node1 -c '${RUN} $$0'`,
  ],
  dynamic: [
    ...ONCE,
    ...SANDBOX,
    "DynamicUser=yes",
    "PrivateUsers=yes",
    "CapabilityBoundingSet=",
    "ExecStartPre=+/bin/true",
    `ExecStart=${RUN} %H`,
  ],
  rooted: [
    ...ONCE,
    "User=nobody",
    "ProtectHostname=yes",
    "RootDirectory=/srv/root",
    "MountAPIVFS=yes",
    "BindReadOnlyPaths=/usr -/bin -/lib -/lib64 /etc/nsswitch.conf",
    `ExecStart=${RUN} %H`,
  ],
};
const NAMES = Object.keys(UNITS);

const reports = (node: string, line: number): Promise<string[]> =>
  Promise.all(NAMES.map((unit) => site.on(node, `sed -n ${line}p /run/${unit}.txt`)));
/** The client's socket is connected, so it drops a reply from any other address. */
const request = (address: string): Promise<string> =>
  site.on("client", `exec 3<>/dev/udp/${address}/7001; echo >&3; timeout 2 dd count=1 <&3 || :`);

test("a new generic module keeps node1's name and sends from its virtual IP after a switchover", async () => {
  await site.on("control", `systemd-run ${NODE} -e '${MIRROR_PEER}'`);
  for (const { name } of site.nodes) {
    site.write(name, RUN, REPORT);
    site.write(name, "/srv/server.mjs", SERVER);
    for (const [unit, lines] of Object.entries(UNITS)) {
      const text = ["[Service]", ...lines, `StandardOutput=file:/run/${unit}.txt`, ""].join("\n");
      site.write(name, `/etc/systemd/system/${unit}.service`, text);
    }
    await site.addUnit(name, "server", `ExecStart=${NODE} /srv/server.mjs`);
  }
  await site.onNodes(`chmod +x ${RUN}; mkdir /srv/app /srv/root
    printf '127.0.0.1 localhost\\n10.77.0.11 node1.test node1\\n10.77.0.12 node2.test node2\\n' >/etc/hosts
    systemctl start ${NAMES.join(" ")}`);
  const privileges = await reports("node2", 2);
  await site.onNodes(`systemctl stop ${NAMES.join(" ")}; rm /run/{${NAMES.join()}}.txt`);

  await site.onNodes("useradd -s /usr/sbin/nologin partner; echo partner:$(hostname) | chpasswd");
  const switches = "--set source_address=on --set login_users=on";
  const values = `--set services=server,${NAMES.join()} --set directories=/srv/app --set vip=${VIP}`;
  await site.cli(`module create app --template mirror ${values} ${switches} --data-from node1`);
  // The differing password keeps the module Unprotected.
  await site.waitForView("app", ({ canFailOver }) => canFailOver === true);
  await site.cli("module switch app");
  await site.module("app").waitForStates({ node1: "SECOND", node2: "PRIM" });
  expect(await reports("node2", 1)).toEqual(NAMES.map(() => "node1 node1.test 10.77.0.12 node1"));
  expect(await reports("node2", 2)).toEqual(privileges);
  expect(await site.on("node2", RUN)).toMatch(/^node2 node2.test 10.77.0.11 /);

  await eventually(() => request(VIP)).toBe(VIP);
  expect(await request("10.77.0.12")).toBe(VIP);
  expect(await site.on("node2", "cat </dev/tcp/10.77.0.10/7000")).toBe("10.77.0.12");
  await site.on("node2", "systemctl restart server");
  await eventually(() => request(VIP)).toBe(VIP);

  const exec = "mirrorfarm module exec app --";
  const tool = await site.tryOn("node2", `echo in | ${exec} sh -c '${RUN} $(cat); exit 9'`);
  expect(tool.code).toBe(9);
  expect(tool.stdout).toMatch(/^node1 node1.test 10.77.0.12 in\n/);
  const signalled = `${exec} sh -c 'kill -PIPE $$'`;
  expect(await site.on("node2", `${signalled} || echo $?`)).toBe("141");
  const refusal = await site.tryOn("node1", `${exec} true`);
  expect(refusal.code).toBe(8);
  expect(refusal.stderr).toMatch(/node1 does not serve app.*run the command on node2/);

  // A running unit keeps its /etc/hosts, and the unit's new command takes effect.
  await site.on(
    "node2",
    `sed -i '$a 10.77.0.99 added' /etc/hosts
    sed -i 's/7775/7776/' /etc/systemd/system/forking.service; systemctl daemon-reload`,
  );
  const hosts = "cat /proc/$(systemctl show -p MainPID --value server)/root/etc/hosts";
  await eventually(() => site.on("node2", hosts)).toMatch(/^10.77.0.12 node1.test.*added$/s);
  await eventually(() => site.on("node2", "systemctl show -p ExecStart forking")).toMatch(/7776/);

  const edit = `mkdir -p /etc/systemd/system/bounded.service.d; cd $_
    printf '[Service]\\nExecStart=\\nExecStart=${RUN} edited\\n' >edit.conf
    systemctl daemon-reload; systemctl restart bounded; head -1 /run/bounded.txt`;
  expect(await site.on("node2", edit)).toBe("node1 node1.test 10.77.0.12 edited");

  const status = async (): Promise<string> => (await site.tryCli("status")).stdout;
  await eventually(status).toMatch(/password of partner .* on node1/);
  const entry = await site.on("node2", "getent shadow partner | cut -d: -f1,2");
  await site.on("node1", `echo '${entry}' | chpasswd -e`);
  await site.waitForHealth("app", "Protected");

  const traces = "nft list tables | grep mirrorfarm_app; find /run -name '*mirrorfarm*identity*'";
  expect(await site.on("node1", `set +e; ${traces}`)).toBe("");
  await site.cli("module stop app");
  await site.cli("module uninstall app --yes --confirm app");
  await eventually(() => site.on("node2", `set +e; ${traces}`)).toBe("");
});
