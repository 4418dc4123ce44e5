/** Reports what a plan for a machine needs to know of this node. Changes nothing. */
import { existsSync, globSync } from "node:fs";
import { lstat, readdir, statfs } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname } from "node:path";
import {
  MACHINE_ITEMS_MAX,
  type MachineQuestion,
  type MachineSurvey,
} from "#model/contract/protect/machine.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { missingPackages } from "../../../modules/machine/machine-packages.ts";
import { probeLink } from "../../../modules/machine/network/probe-link.ts";
import { checkNewAddress } from "../../../modules/vip/check-new-address.ts";
import { chooseInterface } from "../../../modules/vip/choose-interface.ts";
import { packageDatabase } from "../../system/package-database.ts";
import { markerOf } from "../source/adoption.ts";
import type { Source } from "../source/source.ts";
import { gatewayRoutes, isEncrypted, surveySource } from "../source/survey-source.ts";

export const machineMarkers = (): string[] => globSync(retiredPath(markerOf("*")));

/** Whoever can replace the image is root in the machine, and so on the node. */
export async function surveyData(data: string): Promise<MachineSurvey["data"]> {
  let [existing, unsafe]: (string | undefined)[] = [];
  for (let path = data; path !== "/"; path = dirname(path)) {
    const status = await lstat(path).catch(() => null);
    if (status === null) continue;
    const isShared = (status.mode & (status.gid === 0 ? 0o002 : 0o022)) !== 0;
    if (!status.isDirectory() || status.uid !== 0 || isShared) unsafe = path;
    else existing ??= path;
  }
  const { bavail, bsize } = await statfs(existing ?? "/");
  const entries = existing === data ? (await readdir(data)).sort() : [];
  // The image comes first, so that the limit cannot hide it.
  const first = entries.toSorted(
    (a, b) => Number(b.startsWith("root.img")) - Number(a.startsWith("root.img")),
  );
  return {
    freeBytes: bavail * bsize,
    entries: first.slice(0, MACHINE_ITEMS_MAX),
    unsafe,
    isEncrypted: await isEncrypted(existing ?? "/"),
  };
}

/** `server` is present if the system that moves is not this node's. */
export async function surveyMachine(
  { data, leftOut, vip }: MachineQuestion,
  stateDirectory: string,
  server?: Source["server"],
): Promise<MachineSurvey> {
  const vipError =
    vip &&
    ((await checkNewAddress(vip.address, vip.probes)) ??
      (vip.address6 && (await checkNewAddress(vip.address6, vip.probes))));
  const lan = vip === undefined ? null : chooseInterface(vip.address, false);
  return {
    hostname: await (server?.hostname() ?? hostname()),
    hasCgroup2: existsSync("/sys/fs/cgroup/cgroup.controllers"),
    markers: machineMarkers(),
    data: await surveyData(data),
    missingPackages: missingPackages(),
    routes: await gatewayRoutes(),
    canInstall: packageDatabase() !== undefined,
    ...(vipError ? { vipError } : {}),
    ...(lan !== null && { admitsMac: (await probeLink(lan, vip?.peers ?? [])) === "admitted" }),
    ...(leftOut && {
      source: await (server?.survey(leftOut) ?? surveySource(leftOut, stateDirectory)),
    }),
  };
}
