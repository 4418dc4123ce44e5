/** A QEMU guest as a VM of the emulated provider. It boots the start-up data that its stack has generated. */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Vm, VmAction } from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import type { Cloud } from "../clouds/cloud.ts";
import { joinOverride, platformOf, redirected } from "../clouds/first-boot.ts";
import type { Guest } from "./guest.ts";

const DISK_FILE = "/srv/data-disk";

/** How each cloud's NVMe controller identifies the data disk. */
function diskOf({ cloud, script }: Vm): object {
  const volume = /^attach_volume 'vol-(\w+)'/m.exec(script)?.[1];
  return {
    aws: { model: "Amazon Elastic Block Store", serial: `vol${volume}`, namespace: 1 },
    azure: { model: "MSFT NVMe Accelerator v1.0", serial: "SN: 000001", namespace: 2 },
    gcp: { model: "nvme_card-pd", serial: "nvme_card-pd", namespace: 2 },
  }[cloud];
}

export async function performOnGuest(cloud: Cloud, guest: Guest, action: VmAction): Promise<void> {
  if (action.kind === "resize") {
    await guest.run(`truncate -s ${action.dataDiskGb}G ${DISK_FILE}
      echo 1 | tee /sys/kernel/config/nvmet/subsystems/*/namespaces/*/revalidate_size`);
    return;
  }
  if (action.kind === "power") return action.to === "on" ? guest.boot() : guest.kill();
  if (action.kind !== "boot") return;
  const { vm, metadataUrl } = action;
  const boot = {
    ...action,
    previous: undefined,
    publicCa: cloud.workstation.read("public-ca.crt"),
  };
  const variables = { cloud: vm.cloud, platform: platformOf(boot), ...diskOf(vm) };
  const files = {
    variables: Object.entries(variables)
      .map(([name, value]) => `${name}='${value}'\n`)
      .join(""),
    "user-data": redirected(vm.cloud === "azure" ? vm.customData : vm.script, metadataUrl),
    "public-ca.crt": boot.publicCa,
    "join.conf": joinOverride(boot),
  };
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(guest.testsFolder, name), text);
  copyFileSync(join(import.meta.dirname, "cloud-image.sh"), join(guest.testsFolder, "image.sh"));
  await guest.create(`truncate -s ${vm.dataDiskGb}G ${DISK_FILE}; sh /opt/tests/image.sh`, {
    withPackage: false,
  });
  await guest.boot();
}
