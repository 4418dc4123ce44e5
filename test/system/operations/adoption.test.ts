/** After `protect`, `path add` or a rebuild, the application finds the data that it had. */
import { describe, expect, test } from "vitest";
import { EXTRA, PART } from "#model/testing/length.ts";
import { appendOnlyTarget } from "../../site/backups.ts";
import type { Site } from "../../site/site.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const STORES = "/var/lib/mirrorfarm/files";
const [NODE1, VIP] = ["10.77.0.11", "10.77.0.50"];

/** Runs a service on node1 that responds with the Python expression `response`. */
async function serve(site: Site, name: string, setup: string, response: string): Promise<void> {
  const program = `#!/usr/bin/python3
import hashlib, http.server, os, sqlite3, sys
${setup}
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(${response}).encode())
http.server.HTTPServer(("", 8080), Handler).serve_forever()
`;
  site.write("node1", `/usr/local/bin/${name}`, program);
  await site.addUnit("node1", name, `ExecStart=/usr/local/bin/${name} /var/lib/${name}.db`);
  await site.on("node1", `chmod +x /usr/local/bin/${name}; systemctl enable --now ${name}`);
}

const ask = (site: Site, host: string): Promise<string> =>
  site.on("client", `curl -fsSm 20 --retry 60 --retry-all-errors --retry-delay 1 ${host}:8080`);

async function failureOf(site: Site, command: string): Promise<string> {
  const { code, stdout, stderr } = await site.tryCli(command);
  expect(code, stdout + stderr).not.toBe(0);
  return stdout + stderr;
}

const protect = (name: string): string => `protect ${name} --nodes node1,node2 --vip ${VIP} --yes`;

describe("single files", EXTRA, () => {
  const site = useSite({ nodes: 4 });
  const onNewNodes = (script: string): Promise<string[]> =>
    Promise.all(["node3", "node4"].map((node) => site.on(node, script)));

  test("protect refuses a SQLite database of 20 MiB in a shared directory, which keeps its rows", async () => {
    const setup = `db = sqlite3.connect(sys.argv[1])
db.execute("create table orders(body)")
db.executemany("insert into orders values(zeroblob(1000))", [()] * 20000)
db.commit()`;
    await serve(site, "ledger", setup, `db.execute("select count(*) from orders").fetchone()[0]`);
    expect(await ask(site, NODE1)).toBe("20000");
    expect(await failureOf(site, protect("ledger"))).toContain("ledger.db on node1 is a database");
    expect(await ask(site, NODE1)).toBe("20000");
  });

  test("a rebuild on other nodes of the cluster starts the application with its file", async () => {
    await site.on("node1", "echo precious >/etc/app.conf");
    const source = {
      directories: ["/srv/app", "/etc/app.conf"],
      scripts: { start_prim: "cp /etc/app.conf /run/started-with" },
    };
    await site.install("app", source, "--nodes node1,node2");
    await site.cli("module start app --data-from node1");
    await site.waitForHealth("app", "Protected");
    const target = `${await appendOnlyTarget(site)}/app`;
    await site.cli(`backup enable app --to ${target} --append-only >/srv/app.key`);
    await site.cli("backup now app");
    await site.cli("module uninstall app --yes --confirm app");
    await site.cli(
      `backup restore app --from ${target} --key-file /srv/app.key --nodes node3,node4 --yes --confirm app`,
    );
    expect(await site.on("node3", "cat /run/started-with")).toBe("precious");
    await eventually(() => onNewNodes("cat /etc/app.conf")).toEqual(["precious", "precious"]);
  });

  test("path add rolls back if the file cannot be copied, and succeeds once it can", async () => {
    await site.on(
      "node3",
      `seq 99999 >/opt/list; mkdir ${STORES}/opt; mount -t tmpfs -o size=64k none ${STORES}/opt`,
    );
    expect(await failureOf(site, "module path add app /opt/list")).toMatch(/rolling back/);
    await site.waitForHealth("app", "Protected");
    expect(await site.on("node3", `umount ${STORES}/opt; wc -l </opt/list`)).toBe("99999");
    await site.cli("module path add app /opt/list --data-from node3");
    await eventually(() => onNewNodes("wc -l </opt/list")).toEqual(["99999", "99999"]);
    await site.waitForHealth("app", "Protected");
  });

  test("a file that has outgrown the size limit is whole after a switchover", async () => {
    const digest = await site.on(
      "node3",
      "head -c 40M /dev/urandom >>/etc/app.conf; md5sum </etc/app.conf",
    );
    await site.waitForView("app", ({ why }) => why.includes("is larger than 16 MiB"));
    await site.cli("module switch app");
    expect(await site.on("node4", "md5sum </run/started-with")).toBe(digest);
  });
});

describe("protect of a large file that is written in place", PART, () => {
  const site = useSite();
  let digest = "";

  test.each([
    ["read-only", "ro"],
    ["full", "size=1m"],
  ])("rolls back if the store's disk is %s", async (_, options) => {
    if (digest === "") {
      await site.on("node1", "head -c 40M /dev/urandom >/var/lib/blob.db");
      const setup = "file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)";
      await serve(site, "blob", setup, "hashlib.md5(os.pread(file, 1 << 26, 0)).hexdigest()");
      digest = await ask(site, NODE1);
    }
    await site.on("node1", `mkdir -p ${STORES}; mount -t tmpfs -o ${options} none ${STORES}`);
    expect(await failureOf(site, protect("blob"))).toContain("cannot replicate /var/lib/blob.db");
    expect(await ask(site, NODE1)).toBe(digest);
    await site.on("node1", `umount ${STORES}`);
  });

  test("sets nothing aside, and the file reaches a node that lacks it", async () => {
    await site.cli(protect("blob"));
    expect(await ask(site, VIP)).toBe(digest);
    expect(await site.cli("replication aside ls blob")).toContain("node1: no files");
    await site.powerOff("node1");
    expect(await ask(site, VIP)).toBe(digest);
  });

  test("reports the file once it has become a database", async () => {
    await site.on("node2", "printf 'SQLite format 3\\0' | dd of=/var/lib/blob.db conv=notrunc");
    await eventually(() => site.cli("status")).toContain("blob.db is a database");
  });
});
