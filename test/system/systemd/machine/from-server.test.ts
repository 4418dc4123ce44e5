/** `protect --machine --from` into a cluster of one node, on Lambda. The tests build on each other. */
// @module-tag extra
import { beforeAll, expect, test } from "vitest";
import { Guide, joinLines } from "../../../site/guide.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { ADDRESS, OldServer, SERVER, WITH_SERVER } from "./old-server.ts";

const STAMPS = `find / /srv -xdev ! -type d ! -path '/var/log/*' ! -path /srv/orders -printf '%C@ %p\\n' | sort`;
const IDENTITY = `ssh-keyscan -t ed25519 ${ADDRESS} 2>/dev/null; ip neighbour show ${ADDRESS} | grep -o 'lladdr [^ ]*'`;

const site = useSite({ ...WITH_SERVER, controlPlane: "lambda" }, async (one) => {
  await one.bootMachines();
  await one.installCluster(["node1"]);
});
const server = new OldServer(site);
const names = {
  "10.0.0.5 --name shop": `${ADDRESS} --name box --size 900M`,
  "wait shop": "wait box",
};
const guide = new Guide(site, "machine", names);
const firstGuide = new Guide(site, "getting-started", {
  ...names,
  "--size 900M": "--size 900M --yes",
});
const nodeIds = async () => (await site.snapshot()).nodes.map(({ id }) => id);
let identity = "";

beforeAll(async () => {
  await server.install(["openssh-server"]);
  await server.addPickyService();
  identity = await site.on("client", IDENTITY);
  expect(identity).toMatch(/ssh-ed25519.*lladdr/s);
}, 300_000);

test("a wrong address is refused at once", async () => {
  for (const [address, error] of [
    ["10.77.0.11", "use --node node1 instead of --from"],
    ["10.88.0.5", "is outside this node's subnets"],
    ["shop", "invalid --from"],
  ])
    expect((await site.tryCli(`protect --machine --from ${address}`)).stderr).toContain(error);
});

test("a plan changes no file of the server", async () => {
  const before = await site.on(SERVER, STAMPS);
  const { code, stdout } = await server.protect("--dry-run");
  expect([code, stdout]).toEqual([0, expect.stringContaining(`# Run on ${ADDRESS}`)]);
  expect(await guide.follow("Move a server into a machine")).toContain("Dry run");
  expect(await site.on(SERVER, STAMPS)).toBe(before);
});

test("if a service fails in the machine, the server returns with all its writes", async () => {
  const { code, stdout } = await server.protect();
  expect([code, stdout]).toEqual([
    1,
    expect.stringMatching(/picky.service failed.*no dongle found/s),
  ]);
  expect(stdout).not.toContain("# Run on");
  await server.expectAllOrders(SERVER);
  const files =
    "cat /srv/added /srv/mirrorfarm-replaced-*/files/gone; find /srv/ /etc/systemd /run/systemd -name gone ! -path '*replaced*' -o -name '*mirrorfarm-mov*'";
  expect(await site.on(SERVER, files)).toBe("inside\nold");
  expect([await site.on("client", IDENTITY), await nodeIds()]).toEqual([identity, ["node1"]]);
  await site.on(SERVER, "systemctl stop picky");
}, 600_000);

test("the machine takes the server's place, and the server switches itself off", async () => {
  expect(await firstGuide.follow("3. Protect your server")).toContain(
    "Unprotected until node2 joins",
  );
  await server.awaitSwitchOff();
  await server.expectAllOrders("node1");
  expect(await site.on("client", IDENTITY)).toBe(identity);
  expect(await site.on("node1", "mirrorfarm shell box -- systemctl is-system-running --wait")).toBe(
    "running",
  );
}, 600_000);

test("the command is then refused, and a control plane cannot move", async () => {
  const { stderr } = await site.tryCli(`protect --machine --from ${ADDRESS} --name other`);
  expect(stderr).toContain(`${ADDRESS} is already the virtual IP of box`);
  const request = `api POST /v1/clusters/prod/source --data '{"address":"10.77.0.12"}'`;
  const { command } = JSON.parse(await site.cli(request));
  const unit = "/run/systemd/system/mirrorfarm-server.service";
  site.write("node2", "/srv/unit", "[Service]\nExecStart=sleep infinity\n");
  await site.on(
    "node2",
    `cp /srv/unit ${unit}; systemctl daemon-reload; systemctl start mirrorfarm-server`,
  );
  await expect(site.on("node2", command)).rejects.toThrow("is a Mirrorfarm node or control plane");
  await site.on("node2", `systemctl stop mirrorfarm-server; rm ${unit}`);
});

test("a boot of the old server takes neither the address nor an order", async () => {
  await server.bootMoved();
  await server.expectAllOrders("node1");
  await site.powerOff(SERVER);
});

test("a second node with the old MAC address makes the machine Protected, and serves after a power cut", async () => {
  await site.on("node2", `ip link set eth0 address ${identity.split(" ").at(-1)}`);
  const lines = joinLines(await guide.follow("Add the second node"));
  // Until then, the switch sends most of node2's packets to the machine.
  await eventually(() => site.cli("status")).toMatch(/box@node1:.*routed mode/);
  for (const { node, line } of lines) await site.on(node, `${line} --no-checks`);
  await server.expectAllOrders("node1");
  await site.waitForHealth("box", "Protected");
  await site.powerOff("node1");
  await firstGuide.follow("4. Test a failover");
  await server.expectAllOrders("node2");
  expect(await site.on("client", IDENTITY)).toBe(identity);
}, 600_000);

test("the documented step starts the old server again", async () => {
  await site.cli("module stop box --node node2");
  await site.powerOff("node2");
  await server.bootMoved();
  await site.on(SERVER, "rm /etc/systemd/system/mirrorfarm-moved.service; sync -f /");
  await site.powerOff(SERVER);
  await site.boot(SERVER);
  await server.expectAllOrders(SERVER, server.acknowledged.length);
}, 600_000);
