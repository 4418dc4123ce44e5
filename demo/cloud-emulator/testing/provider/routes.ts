/** The calls of the driver aws-route. The provider's machine forwards the address, as the VPC's router. */
import { execFileSync } from "node:child_process";
import { addressRoutes } from "./catalog.ts";
import { type Actions, addressOf, type Json } from "./layout.ts";

function setRoute({
  RouteTableId,
  DestinationCidrBlock,
  NetworkInterfaceId,
  DryRun,
}: Json): object {
  if (DryRun === "true") throw new Error("DryRunOperation");
  const node = addressOf(`node${NetworkInterfaceId.slice(-1)}`);
  execFileSync("ip", ["route", "replace", DestinationCidrBlock, "via", node]);
  addressRoutes.set(RouteTableId, {
    destinationCidrBlock: DestinationCidrBlock,
    networkInterfaceId: NetworkInterfaceId,
    state: "active",
  });
  return { return: true };
}

export const ROUTES: Actions = {
  CreateRoute: setRoute,
  ReplaceRoute: setRoute,
  DescribeNetworkInterfaces: () => ({
    networkInterfaceSet: [1, 2].map((n) => ({
      networkInterfaceId: `eni-0000000${n}`,
      sourceDestCheck: false,
    })),
  }),
};
