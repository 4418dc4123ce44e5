/** A vendor's module and an nginx farm in one project, with a private and a public endpoint. */
// @module-tag part
import { describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { BALANCER, PUBLIC_BALANCER } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { eventually } from "../../site/use-site.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const INSTALL = `#!/bin/sh
create_account vendor /srv/app 950
install -d -o vendor /srv/app
echo installed > /srv/app/state
cat > /etc/systemd/system/app.service <<END
[Service]
User=vendor
ExecStart=/usr/bin/python3 -m http.server --directory /srv/app 8080
END
exit 0`;
const PACK = `mirrorfarm module create app --template mirror --output app.safe \\
  --set services=app --set directories=/srv/app --set service_ports=8080`;
/** As the farm's application would. */
const READ_STATE = `curl -fsm 2 ${BALANCER}:8080/state || echo failed`;
/** Google's guest agent makes a forwarding rule's address local on each backend. */
const GUEST_AGENT = `echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore; ip route add local ${BALANCER} dev eth0`;

for (const [name, region] of [
  ["aws", "eu-west-1"],
  ["azure", "westeurope"],
  ["gcp", "europe-west1"],
] as const)
  describe(`an own application on ${name}`, longUnless(name !== "aws"), () => {
    const cloud = useCloud(name === "aws" ? "npm" : "deb");
    const { site } = cloud;
    const get = (path: string): Promise<string> =>
      site.on(
        "client",
        `for host in ${BALANCER} ${PUBLIC_BALANCER}; do curl -fsm 2 $host${path} || echo failed; done`,
      );

    test("keeps its data on the data disk, and both modules survive the loss of a VM", async () => {
      await cloud.startServer();
      cloud.workstation.write("install.sh", INSTALL);
      await cloud.workstation.type(PACK);
      const output = await new Guide("cloud-projects", cloud).follow(
        "Deploy your own application",
        {
          CLOUD: name,
          REGION: region,
        },
      );
      expect(output).toContain(
        `app is Protected\nEndpoint: ${PUBLIC_BALANCER}:8080\nPrivate endpoint: ${BALANCER}:8080\nweb is Protected`,
      );
      await site.onNodes("hostname > /var/www/html/name");
      await site.on("node1", "echo written | dd of=/srv/app/state conv=fsync status=none");
      expect(await site.on("node2", "findmnt -no TARGET /srv/app; ls -d /data/srv/app")).toContain(
        "/data/srv/app",
      );
      await eventually(() => get(":8080/state")).toBe("written\nwritten");
      if (name === "gcp") await site.onNodes(GUEST_AGENT);
      await eventually(() => site.onNodes(READ_STATE)).toEqual(["written", "written"]);
      if (name !== "aws") {
        // Without the redirection, one of the nodes fails as in that cloud.
        const answers = await site.onNodes(
          `systemctl stop mirrorfarm-endpoint-app; nft delete table mirrorfarm_endpoint_app
        ${READ_STATE}; systemctl start mirrorfarm-endpoint-app`,
        );
        expect(answers).toEqual(name === "azure" ? ["failed", "written"] : ["written", "failed"]);
        await eventually(() => site.onNodes(READ_STATE)).toEqual(["written", "written"]);
      }
      await site.powerOff("node1");
      await eventually(() => get(":8080/state")).toBe("written\nwritten");
      await eventually(() => site.on("node2", READ_STATE)).toBe("written");
      await eventually(() => get("/name")).toBe("node2\nnode2");
    });
  });
