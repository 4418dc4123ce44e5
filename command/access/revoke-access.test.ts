import { afterEach, beforeEach, expect, test } from "vitest";
import { KeyWithSecret } from "#model/contract/access/users.ts";
import { TestServer } from "../../functions/testing/test-server.ts";
import { runCli } from "../testing/run-cli.ts";

let server: TestServer;
beforeEach(async () => {
  server = await TestServer.start();
});
afterEach(() => server.stop());

type Key = { readonly id: string; readonly secret: string };

const cli = (line: string, secret = server.secret): ReturnType<typeof runCli> =>
  runCli(line.split(" "), {
    ...server.environment,
    HOME: server.folder,
    MIRRORFARM_SECRET: secret,
  });

async function create(name: string, parent?: Key, role = "admin"): Promise<Key> {
  const { out } = await cli(`--json key create ${name} --role ${role}`, parent?.secret);
  const { key, secret } = KeyWithSecret.parse(JSON.parse(out));
  return { id: key.id, secret };
}

const statuses = (...keys: Key[]): Promise<number[]> =>
  Promise.all(
    keys.map(async ({ secret }) => (await server.asUser(secret, "GET", "/v1/me")).status),
  );

test("revoking a key names its descendants, and the printed command revokes them", async () => {
  const [leaked, namesake] = [await create("ci"), await create("ci")];
  const child = await create("child", leaked);
  const [grandchild, other] = [await create("grandchild", child), await create("other", namesake)];
  await cli("user create eve --role admin", grandchild.secret);
  await cli(`key revoke ${child.id}`, grandchild.secret);
  expect((await cli(`key revoke ${leaked.id} --dry-run --cascade`)).out).toContain(grandchild.id);
  expect(await statuses(leaked, child)).toEqual([200, 401]);

  const { out } = await cli(`key revoke ${leaked.id}`);
  expect(out).toMatch(/machine-key\/grandchild.*eve {2}admin/s);
  expect(await statuses(leaked, grandchild)).toEqual([401, 200]);
  expect((await cli(`key revoke ${leaked.id}`)).status).toBe(3);

  const remedy = /mirrorfarm (key revoke .*)/.exec(out)?.[1] ?? "";
  expect(await cli(remedy)).toMatchObject({
    status: 0,
    out: expect.stringContaining("Also revoked"),
  });
  expect(await statuses(grandchild, namesake, other)).toEqual([401, 200, 200]);
  expect((await cli("audit --limit 1")).out).toMatch(/--cascade.*grandchild/s);
});

test("a cascade reaches only the keys that the caller manages", async () => {
  const parent = await create("parent");
  const [weak, strong] = [await create("weak", parent, "viewer"), await create("strong", parent)];
  const cascade = `key revoke ${parent.id} --cascade`;
  expect((await cli(cascade, weak.secret)).status).toBe(5);
  await cli(`key revoke ${parent.id}`);
  expect((await cli(cascade, weak.secret)).all).not.toContain("strong");
  expect(await statuses(weak, strong)).toEqual([401, 200]);
});

test.each(["", " --dry-run"])("`key revoke NAME%s` asks for the id", async (option) => {
  await create("named");
  expect((await cli(`key revoke named${option}`)).err).toContain(
    "use an id from mirrorfarm key ls",
  );
});
