import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
import { shopArchive } from "../../functions/testing/test-agents.ts";
import { FleetRig } from "../apply/testing/fleet-rig.ts";

test("a restart that fails with a new version prints a rollback, which returns to the old one", async () => {
  await using rig = await FleetRig.start();
  const site = await rig.agents.addSite("acme", "vip=10.0.0.50");
  const run = (line: string) => rig.withAgents(rig.cli(`--cluster acme ${line}`));
  await run(`module install ${rig.save("shop.safe", await shopArchive("exit 1"))}`);
  site.orderResults["start node1"] = "failed";
  const { status, err } = await run("module restart shop");
  expect([status, site.version]).toEqual([1, 2]);

  site.orderResults["start node1"] = "done";
  const remedy = /mirrorfarm (module rollback .*\d)/.exec(err)?.[1];
  expect(remedy).toBe("module rollback shop --to 1");
  expect(await run(`${remedy}`)).toMatchObject({ status: 0 });
  expect(site.version).toBe(1);
});

test("a restart that times out at a gateway prints no rollback", async () => {
  await using rig = await FleetRig.start();
  await rig.agents.addSite("acme", "vip=10.0.0.50");
  const run = (line: string) => rig.withAgents(rig.cli(`--cluster acme ${line}`));
  await run(`module install ${rig.save("shop.safe", await shopArchive("echo new"))}`);
  const target = rig.environment["MIRRORFARM_URL"];
  await using gateway = createServer((incoming, response) => {
    const { url = "", method, headers } = incoming;
    if (method === "POST") return void response.writeHead(504).end();
    const options = { method, headers: { ...headers, host: new URL(url, target).host } };
    incoming.pipe(
      request(new URL(url, target), options, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 500, reply.headers)),
      ),
    );
  });
  await once(gateway.listen(0, "127.0.0.1"), "listening");
  rig.environment["MIRRORFARM_URL"] = `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`;

  const { err } = await run("module restart shop");
  expect(err).toContain("may have been applied");
  expect(err).not.toContain("module rollback");
});
