/** A workstation and the emulated provider in an empty network namespace. No machine boots. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  BALANCER,
  HOST,
  PUBLIC_BALANCER,
} from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import { Workstation } from "./workstation.ts";

export async function bareWorkstation(): Promise<{ workstation: Workstation; stop(): void }> {
  const setup = `ip link set lo up; for one in ${HOST} ${BALANCER} ${PUBLIC_BALANCER}; do ip address add $one dev lo; done; echo; exec cat`;
  const network = spawn("unshare", ["--net", "sh", "-ec", setup]);
  await once(network.stdout, "data");
  const workstation = new Workstation(
    mkdtempSync(join(tmpdir(), "workstation-")),
    `/proc/${network.pid}/ns/net`,
  );
  await workstation.start(async () => undefined);
  const stop = (): void => {
    workstation.stop();
    network.kill();
    rmSync(workstation.home, { recursive: true });
  };
  return { workstation, stop };
}
