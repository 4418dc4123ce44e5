/** Finds the reasons why Docker's store cannot be replicated. */
import type { Inspection, Survey } from "../../contract/protect/inspection.ts";
import { type Finding, finding, listText, type NodePair } from "../../protect/findings.ts";

const OVERLAY_DRIVERS = ["overlay2", "overlayfs"];
const DOCKER = "docker.service";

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
    return [finding("docker-unknown", text)];
  }
  const { driver, kernel, isSwarm, hasLiveRestore, unrestarted } = inspection.docker;
  const findings: Finding[] = [];
  if (standby.units.some(({ unit, isRunning }) => unit === DOCKER && isRunning)) {
    const text = `Docker also runs on ${nodes.standby}: its containers there stop for good, and its images and volumes are set aside`;
    findings.push(finding("docker-on-standby", text, { standby: nodes.standby }));
  }
  if (hasLiveRestore) {
    const text = "with live-restore, the containers would keep running when Docker stops";
    findings.push(finding("docker-live-restore", text));
  }
  if (!OVERLAY_DRIVERS.includes(driver) && driver !== "vfs") {
    const text = `Docker's storage driver ${driver} needs its own file system`;
    findings.push(finding("docker-driver", text));
  }
  if (OVERLAY_DRIVERS.includes(driver) && !hasFuseOverlays(kernel)) {
    const text = `Linux ${kernel} cannot run Docker's containers from a replicated directory`;
    findings.push(finding("docker-kernel", text));
  }
  if (isSwarm) {
    const text = "Docker is a member of a swarm, which knows it by this node's address";
    findings.push(finding("docker-swarm", text));
  }
  if (unrestarted.length > 0 && isEngineOnly(inspection)) {
    const text = `Docker would not start the container ${listText(unrestarted)} again after a restart or a failover`;
    findings.push(
      finding("no-restart-policy", text, { names: unrestarted.slice(0, 10).join(" ") }),
    );
  }
  return findings;
}
