import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { call, type TestServer } from "./test-server.ts";

const XML =
  '<safe><service mode="mirror"><heart><heartbeat name="default"/></heart></service></safe>';

/** For tests: installs a mirror `shop` with these further files in the cluster `prod`. */
export async function installMirror(
  server: TestServer,
  ...files: Parameters<typeof writeModuleArchive>[0]
): Promise<void> {
  const bytes = new TextEncoder().encode(XML);
  await call("PUT", `${server.served.apiUrl}/v1/clusters/prod/modules/shop/configuration`, {
    headers: { authorization: `Bearer ${server.secret}`, "content-type": "application/zip" },
    body: await writeModuleArchive([{ path: "conf/userconfig.xml", bytes, mode: 0o644 }, ...files]),
  });
}
