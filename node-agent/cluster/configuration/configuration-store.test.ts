import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { writeRecord } from "../../platform/atomic-file.ts";
import { ConfigurationStore } from "./configuration-store.ts";

let folder = "";
beforeEach(() => {
  folder = folderForTest("mirrorfarm-configuration-");
});

const CERTIFICATE = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
const CONFIGURATION: NodeConfiguration = {
  version: 4,
  cluster: {
    id: "c1",
    networks: ["default"],
    nodes: [],
    timers: "fast",
    addressDriver: "arp",
  },
  modules: [],
  caCertificates: [CERTIFICATE],
};
const path = () => join(folder, "configuration.json");

test("a damaged or malformed file is ignored", () => {
  const store = new ConfigurationStore(folder);
  store.write(CONFIGURATION);
  writeFileSync(path(), readFileSync(path(), "utf8").replace('"fast"', '"slow"'));
  expect(store.read()).toBeNull();
  writeRecord(path(), { version: 4 });
  expect(store.read()).toBeNull();
});
