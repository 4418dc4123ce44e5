/** Each driver's settings survive a round trip through the form that the console derives for it. */

import { expect, onTestFinished, test } from "vitest";
import { AddressDrivers } from "#model/contract/cluster/address-drivers.ts";
import { driverFields, driverSettings, storedText } from "../../../console/view/driver-form.ts";
import { ManualTime } from "../../../demo/cloud-emulator/core/time.ts";
import { serverForFile } from "../../../functions/testing/server-for-file.ts";
import { AWS_RIGS } from "./address-drivers/aws-rigs.ts";
import { AZURE_RIGS } from "./address-drivers/azure-rigs.ts";
import { GCP_RIGS } from "./address-drivers/gcp-rigs.ts";
import { SCRIPT_RIG } from "./address-drivers/local-proxy-rig.ts";
import { MODULE, NODES } from "./address-drivers/rig.ts";

const server = await serverForFile();

test.each([...AWS_RIGS, ...AZURE_RIGS, ...GCP_RIGS, SCRIPT_RIG])("$name", async (rig) => {
  const world = await rig.open(new ManualTime());
  onTestFinished(() => world.stop());
  const { addressDriver, addressSettings } = world.settings;
  const { drivers } = AddressDrivers.parse((await server.admin("GET", "/v1/address-drivers")).json);
  const schema = drivers.find(({ name }) => name === addressDriver)?.schema ?? {};
  const fields = driverFields(schema, NODES, [MODULE, "without-address"]);
  const texts = new Map(fields.map((field) => [field.id, storedText(field, addressSettings)]));
  expect(driverSettings(fields, texts)).toEqual({ ok: true, value: addressSettings });
  const unexplained = fields.filter(({ kind, hint }) => kind === "json" || hint === "");
  expect(unexplained).toHaveLength(addressDriver === "script" ? 2 : 0);
});
