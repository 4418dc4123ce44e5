import { specOf } from "../machine/machine-spec.ts";
import { type NetworkPlan, planNetwork } from "../machine/network/network-plan.ts";

const NAMES = { link: "mfm-0123456789", mac: "02:01:23:45:67:89", tunnelId: 0x012345 };
const VARIABLES = {
  ADDRESS: "10.1.0.11/24",
  SERVICE_PORTS: "80",
  UDP_PORTS: "53",
  SSH_PORT: "2222",
};

/** An adopted machine on its original node, which uses every kind of rule, for each delivery. */
export const networkPlans = (): NetworkPlan[] =>
  (["direct", "arp", "cloud", "inboundOnly"] as const).map((delivery) =>
    planNetwork(
      specOf("box", {
        ...VARIABLES,
        ...(delivery !== "inboundOnly" && { VIP: "10.1.0.50", VIP6: "fd00::50" }),
      }),
      NAMES,
      {
        interfaceName: "eth0",
        mtu: 1500,
        addresses: ["10.1.0.11/24", "fd00::11/64"],
        routes: [
          { to: "10.1.0.0/24", via: null },
          { to: "0.0.0.0/0", via: "10.1.0.1" },
        ],
        otherDestinations: ["10.8.0.0/24"],
        hasFormerAddress: true,
        peerAddress: "10.1.0.12",
        resolvers: ["127.0.0.53", "10.1.0.1"],
        delivery,
        slot: 1,
      },
    ),
  );
