/** The public address of existing VMs, with the real CDK and OpenTofu and an enforced role. No machine boots. */
// @module-tag part
import { describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { existingHost } from "../../../demo/cloud-emulator/testing/provider/existing-vms.ts";
import { API_URL, publicAddressFor } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { useAccount } from "./use-account.ts";

const [PUBLIC, SECOND] = [existingHost("node1"), existingHost("node2")];
const ISSUER = "--aws-issuer https://issuer.invalid";

for (const [cloud, addresses, options, driver, standby] of [
  ["aws", { node1: "static", node2: "static" }, "", "aws-elastic-ip", SECOND],
  ["azure", { node1: "static" }, ISSUER, "azure-public-ip", publicAddressFor("node2")],
  ["gcp", { node1: "fixed", node2: "fixed" }, "", "gcp-access-config", SECOND],
] as const)
  describe(`a public address on ${cloud}`, longUnless(cloud === "gcp"), () => {
    const own = useAccount(cloud, "aws", addresses);
    const { cli, settings } = own;

    test("a rolled-back job leaves the account as it was", async () => {
      expect(await cli(`protect broken --cloud-address ${options} || echo "exit $?"`)).toMatch(
        /follows broken.*job failed.*exit 1/s,
      );
      expect(await own.account.state()).toEqual(own.before);
    });

    test("the address stays with its VM, and the control plane's role can move it", async () => {
      expect(await cli(`protect shop --cloud-address ${options}`)).toContain(
        `Public endpoint: ${PUBLIC}:8080`,
      );
      expect(await own.account.state()).toMatchObject({
        violations: [],
        addresses: [PUBLIC, standby],
      });
      expect((await settings()).addressSettings.modules.shop.public).toMatchObject({
        driver,
        settings: { nodes: { node1: { own: expect.any(String) } } },
      });
    });

    test("after a failover, an update keeps the address, and the undo gives it back", async () => {
      const before = await settings();
      await own.workstation.type(`curl -fsS -d '' ${API_URL}/lab/existing/${cloud}/failover`);
      await cli("address update shop");
      expect(await settings()).toEqual(before);
      expect((await own.account.state()).addresses).toEqual([publicAddressFor("node1"), PUBLIC]);
      expect(await cli("address destroy shop")).toContain(`${PUBLIC} returns to node1`);
      expect(await own.account.state()).toEqual(own.before);
    });
  });

for (const [cloud, options] of [
  ["aws", ""],
  ["azure", ISSUER],
] as const)
  describe(`a public address that cannot move on ${cloud}`, longUnless(false), () => {
    const own = useAccount(cloud, "aws", { node1: "fixed" });

    test("the offered update gives the module a new one, and the undo releases it", async () => {
      expect(await own.cli(`protect shop --cloud-address ${options}`)).toContain(
        "--accept new-address",
      );
      expect(await own.cli("address update shop --accept new-address")).toContain(
        `Public endpoint: ${publicAddressFor("")}:8080`,
      );
      await own.cli("address destroy shop");
      // A VM that leaves an outbound rule is briefly without outbound access, as the plan says.
      const violations = cloud === "azure" ? ["company-node2 has lost its outbound access"] : [];
      expect(await own.account.state()).toEqual({ ...own.before, violations });
    });
  });
