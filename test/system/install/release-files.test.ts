// @module-tag extra
import { statSync } from "node:fs";
import { expect, test } from "vitest";
import { buildPackages } from "../../../packaging/packages.ts";
import { must } from "../../lab/command.ts";
import { folderForTest } from "../../setup/temporary-folder.ts";

test("all six packages are built", async () => {
  const folder = folderForTest("release-");
  const shell = (script: string) => must("sh", ["-ec", `cd ${folder}; ${script}`]);
  for (const file of await buildPackages(folder)) expect(statSync(file).size).toBeLessThan(70e6);
  expect((await shell("sha256sum --check SHA256SUMS")).match(/: OK/g)).toHaveLength(6);
  expect(await shell("dpkg-deb -f *arm64.deb Architecture Depends")).toMatch(
    /arm64.*nftables.*iproute2/s,
  );
  expect(await shell("rpm -qp --qf '%{ARCH} [%{REQUIRES} ]' *aarch64.rpm")).toMatch(
    /aarch64.*iproute.*nftables/,
  );
});
