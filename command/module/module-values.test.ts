import { expect, test } from "vitest";
import { shopArchive } from "../../functions/testing/test-agents.ts";
import { FleetRig } from "../apply/testing/fleet-rig.ts";

test("a file's value that the installed one overrides is reported, until it is set", async () => {
  await using rig = await FleetRig.start();
  await rig.agents.addSite("acme", "vip=10.0.0.50");
  const file = rig.save("shop.safe", await shopArchive("true", "vip=10.0.0.51"));
  const errorsOf = async (line: string) => (await rig.cli(`--cluster acme module ${line}`)).err;
  const warning = "conf/parameters.env is ignored for vip";

  expect(await errorsOf(`diff shop ${file}`)).toContain(warning);
  expect(await errorsOf(`install ${file}`)).toContain(warning);
  expect(await errorsOf(`diff shop ${file} --set vip=10.0.0.52`)).not.toContain(warning);
  expect(await errorsOf(`install ${file} --set vip=10.0.0.51`)).toContain("is pending");
  expect(await errorsOf(`install ${file}`)).not.toContain(warning);
});
