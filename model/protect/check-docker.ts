/** Finds the reasons why Docker's store cannot be replicated. */
import type { Inspection, Survey } from "../contract/protect/inspection.ts";
import { blocker, type Finding, listText, type NodePair, warning } from "./findings.ts";

const OVERLAY_DRIVERS = ["overlay2", "overlayfs"];
const DOCKER = "docker.service";
const USE_PODMAN = "run the containers with Podman, or";

/** Earlier kernels refuse an overlay whose upper directory is on a FUSE mount. */
const hasFuseOverlays = (kernel: string): boolean =>
  kernel.localeCompare("5.7", "en", { numeric: true }) >= 0;

/** Whether Docker's restart policies alone start the containers. */
export const isEngineOnly = ({ docker }: Inspection): boolean =>
  docker !== undefined && !docker.hasClientUnit;

export function checkDocker(inspection: Inspection, standby: Survey, nodes: NodePair): Finding[] {
  if (inspection.docker === undefined) {
    if (!inspection.units.some(({ unit }) => unit === DOCKER)) return [];
    const text = `Docker's store and volumes on ${nodes.primary} cannot be inspected`;
    return [
      blocker(
        "docker-unknown",
        text,
        "start docker.service there; the node also needs release 0.5.0",
      ),
    ];
  }
  const { driver, kernel, isSwarm, hasLiveRestore, unrestarted } = inspection.docker;
  const findings: Finding[] = [];
  if (standby.units.some(({ unit, isRunning }) => unit === DOCKER && isRunning)) {
    const text = `Docker also runs on ${nodes.standby}: its containers there stop for good, and its images and volumes are set aside`;
    findings.push(warning("docker-on-standby", text, `check docker ps on ${nodes.standby} first`));
  }
  if (hasLiveRestore) {
    const text = "with live-restore, the containers would keep running when Docker stops";
    findings.push(
      blocker(
        "docker-live-restore",
        text,
        "set live-restore to false in /etc/docker/daemon.json, and run systemctl reload docker",
      ),
    );
  }
  if (!OVERLAY_DRIVERS.includes(driver) && driver !== "vfs") {
    const text = `Docker's storage driver ${driver} needs its own file system`;
    findings.push(blocker("docker-driver", text, `${USE_PODMAN} change the driver to overlay2`));
  }
  if (OVERLAY_DRIVERS.includes(driver) && !hasFuseOverlays(kernel)) {
    const text = `Linux ${kernel} cannot run Docker's containers from a replicated directory`;
    findings.push(blocker("docker-kernel", text, `${USE_PODMAN} use Linux 5.7 or later`));
  }
  if (isSwarm) {
    const text = "Docker is a member of a swarm, which knows it by this node's address";
    findings.push(blocker("docker-swarm", text, "run the containers with docker compose"));
  }
  if (unrestarted.length > 0 && isEngineOnly(inspection)) {
    findings.push(
      blocker(
        "no-restart-policy",
        `Docker would not start the container ${listText(unrestarted)} again after a restart or a failover`,
        `run docker update --restart unless-stopped ${unrestarted.slice(0, 10).join(" ")}, and set restart: unless-stopped in a Compose file`,
      ),
    );
  }
  return findings;
}
