// @module-tag extra
/** `protect` on nodes that have a fifth of a core each, and whose systemd responds slowly. */
import { expect, onTestFinished, test } from "vitest";
import { confineCpu } from "../../lab/confine.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const TEST_MS_MAX = 30 * 60_000;
const CORES = 0.2;
const VIP = "10.77.0.50";
const CALLS = "/var/cache/systemctl-calls";
/** Each command line is slow once, which reaches every caller in a fraction of the time. */
const SLOW_SYSTEMCTL = `#!/bin/sh
if ! grep -qxFe "$*" ${CALLS}; then echo "$*" >>${CALLS}; sleep 6; fi
exec /usr/bin/systemctl "$@"
`;
const SERVER = `import http.server, os, socketserver
orders = open("/var/lib/orders/orders", "a+b", 0)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        orders.seek(0)
        self.wfile.write(orders.read())
    def do_POST(self):
        orders.write(self.path.encode())
        os.fsync(orders.fileno())
        self.do_GET()
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("", 8080), Handler).serve_forever()
`;

const site = useSite({ commandMsMax: TEST_MS_MAX });
const read = (address: string) => site.on("client", `curl -fsS --max-time 5 ${address}:8080`);
const order = (address: string, name: string) =>
  site.on("client", `curl -fsS -X POST ${address}:8080/${name}`);

test(
  "on busy nodes, protect reports its progress, and the client's orders survive a failover",
  async () => {
    site.write("node1", "/usr/local/bin/orders.py", SERVER);
    const start = "ExecStart=python3 /usr/local/bin/orders.py";
    await site.addUnit("node1", "orders", "StateDirectory=orders", start);
    await site.on("node1", "systemctl enable --now orders");
    await eventually(() => read("10.77.0.11")).toBe("");
    await order("10.77.0.11", "before");
    for (const node of site.nodes) {
      site.write(node.name, "/tmp/systemctl", SLOW_SYSTEMCTL);
      await site.on(node.name, `touch ${CALLS}; install /tmp/systemctl /usr/local/bin/`);
      const release = confineCpu(node, CORES);
      onTestFinished(async () => void (await release()));
    }

    const { code, stdout, stderr } = await site.tryCli(`protect orders --vip ${VIP} --yes`);
    if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(stdout, stderr);
    expect(code, stderr).toBe(0);
    expect(stderr).toContain("node1 is still inspecting the application");
    expect(await order(VIP, "after")).toBe("/before/after");
    for (const calls of await site.onNodes(`cat ${CALLS}`)) {
      expect(calls).toContain("daemon-reload");
      expect(calls).not.toContain("list-unit-files");
    }

    await site.powerOff("node1");
    await site.cli("module wait orders --node node2 --state ALONE --timeout 10m");
    await eventually(() => read(VIP)).toBe("/before/after");
  },
  TEST_MS_MAX,
);
