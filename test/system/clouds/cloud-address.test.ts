/** The resources of `protect --cloud-address`, with the real CDK and OpenTofu. No machine boots. */
// @module-tag part
import { describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { API_URL, BALANCER } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { awsCli } from "../outside/tools.ts";
import { NETWORKS } from "./existing-account.ts";
import { Guide } from "./guide.ts";
import { useAccount } from "./use-account.ts";

// A release run creates the balancer of Azure in existing-vms.test.ts.
for (const [cloud, lastRequest, driver, options] of [
  ["aws", "ModifyNetworkInterfaceAttribute", "aws-target-group", ""],
  [
    "azure",
    "/networkInterfaces/company-node2",
    "azure-load-balancer",
    "--aws-issuer https://a.invalid",
  ],
  ["gcp", "/forwardingRules", "gcp-load-balancer", ""],
] as const)
  describe(`a load balancer on ${cloud}`, longUnless(cloud !== "azure"), () => {
    const own = useAccount(cloud, "aws");
    const { cli, settings } = own;
    const ingress = (clients: string, ...ports: number[]): string[] =>
      [
        "tcp 9010 from balancer",
        ...ports.flatMap((port) => [
          `tcp ${port} from nodes`,
          `tcp ${port} from ${cloud === "aws" ? "balancer" : clients}`,
        ]),
      ].sort();

    test("a denied request leaves the account as it was", async () => {
      await own.account.deny(lastRequest);
      expect(await cli(`protect shop --cloud-address || echo "exit $?"`)).toMatch(
        /USD a month.*Nothing of this attempt remains.*exit 1/s,
      );
      await own.account.deny("");
      expect(await own.account.state()).toEqual(own.before);
    });

    test("the address admits the VM's own clients, and the control plane gets its role", async () => {
      expect(await cli(`protect shop --cloud-address ${options}`)).toContain(
        `Endpoint: ${BALANCER}:8080`,
      );
      expect(await own.account.state()).toMatchObject({
        violations: [],
        ingress: ingress(NETWORKS[cloud], 8080),
      });
      const { shop } = (await settings()).addressSettings.modules;
      expect(shop.driver).toBe(driver);
      expect(shop.settings.roleArn ?? shop.settings.identity).toBeDefined();
    });

    test("a second module comes and goes beside the first", async () => {
      await cli("protect wiki --cloud-address --clients 10.1.0.0/16,10.1.2.0/24");
      const both = new Set([...ingress(NETWORKS[cloud], 8080), ...ingress("10.1.0.0/16", 8081)]);
      expect((await own.account.state()).ingress).toEqual([...both].sort());
      await cli("address destroy wiki");
      expect((await own.account.state()).ingress).toEqual(ingress(NETWORKS[cloud], 8080));
      expect((await settings()).endpoints).toMatchObject([{ module: "shop" }]);
    });

    test("a restored project deletes everything", async () => {
      await own.workstation.type("rm -r mirrorfarm-prod");
      await cli("cluster restore-project prod");
      expect(await cli("address destroy shop")).toContain("Nothing is billed");
      expect(await own.account.state()).toEqual(own.before);
      expect(await settings()).toMatchObject({ addressDriver: "arp", endpoints: [] });
    });

    test("the guide's command opens the ports between the nodes", async () => {
      if (cloud === "aws") own.workstation.install("aws", await awsCli());
      await own.account.openPorts(new Guide("cloud-providers", own));
    });
  });

describe.each(["aws", "azure", "gcp"] as const)("a self-hosted control plane with %s", (cloud) => {
  const own = useAccount(cloud, "self-hosted");

  test("the address needs no role, and the VMs keep their outbound access", async () => {
    await own.cli("protect shop --cloud-address");
    expect((await own.account.state()).violations).toEqual([]);
    expect((await own.settings()).addressSettings.modules).toEqual({ shop: { driver: "none" } });
  });
});

describe("a routed address", () => {
  const own = useAccount("aws", "self-hosted");
  const { cli } = own;

  test("the undo deletes the control plane's route, and restores the interfaces", async () => {
    expect(await cli("protect shop --routed-address 10.99.0.50")).toMatch(
      /free of charge.*Endpoint: 10.99.0.50:8080/s,
    );
    const route =
      "Action=CreateRoute&RouteTableId=rtb-0a1b2c31&DestinationCidrBlock=10.99.0.50/32&NetworkInterfaceId=eni-00000001";
    await own.workstation.type(
      `ip route add 10.77.0.0/24 dev lo; curl -fsS -d '${route}' ${API_URL}`,
    );
    expect(await own.account.state()).toMatchObject({
      ingress: expect.arrayContaining([`tcp 8080 from ${NETWORKS.aws}`]),
      attachments: {
        routes: ["rtb-0a1b2c31"],
        aws: [{ sourceDestCheck: false }, { sourceDestCheck: false }],
      },
    });
    await cli("address destroy shop");
    expect(await own.account.state()).toEqual(own.before);
  });
});
