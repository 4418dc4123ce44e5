import { expect, test } from "vitest";
import { findInstallation, installedCommand } from "./installation.ts";

const PACKAGE = { root: "/opt/mirrorfarm", node: "/opt/mirrorfarm/bin/node" };

test.each([
  "/opt/mirrorfarm/releases/0.7.0_a1B2c3D4",
  "/opt/mirrorfarm/releases/0.8.0-rc1_a1B2c3D4",
  "/opt/mirrorfarm",
])("a process in %s stores the package's paths", (root) => {
  expect(findInstallation(root, `${root}/libexec/node`)).toEqual(PACKAGE);
});

test("a process with another Node stores its own paths", () => {
  const [root, node] = ["/srv/releases/0.7.0_a1B2c3D4", "/usr/bin/node"];
  expect(findInstallation(root, node)).toEqual({ root, node });
  expect(installedCommand(import.meta.filename)).toEqual([process.execPath, import.meta.filename]);
});
