/** Whether this machine can be a node. These checks need no identity, so they precede the join. */

import { createHash } from "node:crypto";
import { closeSync, existsSync, openSync } from "node:fs";
import type { IncomingHttpHeaders } from "node:http";
import { request } from "node:https";
import { release } from "node:os";
import { CLOCK_SKEW_MS_MAX } from "#model/contract/access/signature.ts";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import { MINIMUM_VERSIONS } from "#model/shared/minimum-versions.ts";
import { HOST_HEADER, sharedHostProblem } from "#model/states/shared-host.ts";
import { runProgramSync } from "../../platform/exec-file.ts";
import { host } from "../../platform/host.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import { isAdministrator } from "../../platform/windows/files.ts";
import { ProxyAwareAgent } from "../control-plane/proxy-agent.ts";
import { type Check, failed, passed, warning } from "./check.ts";

const REQUEST_MS_MAX = 10_000;
const CLOCK_WARNING_MS = 5_000;
const ENABLE_NTP = { linux: "timedatectl set-ntp true", windows: "w32tm /resync" };
export const PROGRAM_FOLDERS = [
  "/usr/local/sbin",
  "/usr/local/bin",
  "/usr/sbin",
  "/usr/bin",
  "/sbin",
  "/bin",
];

/** After `su`, root's PATH may lack the sbin directories, which the agent's service has. */
export function withSystemPath(environment: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  const folders = environment["PATH"]?.split(":") ?? [];
  // Newer versions of systemd omit /sbin and /bin, which must not come before /usr/local.
  const others = folders.filter((folder) => !PROGRAM_FOLDERS.includes(folder));
  return { ...environment, PATH: [...others, ...PROGRAM_FOLDERS].join(":") };
}

export async function checkHost(controlPlaneUrl: string): Promise<Check[]> {
  const checkSystem = { linux: checkLinux, windows: checkWindows }[host.name];
  return [...checkSystem(), ...(await checkControlPlane(controlPlaneUrl))];
}

const checkWindows = (): Check[] => [
  passed(`Windows ${release()}: farm and light modules only`),
  isAdministrator()
    ? passed("administrator")
    : failed("not an administrator", "use an elevated prompt"),
];

function checkLinux(): Check[] {
  const isInstalled = (name: string) =>
    PROGRAM_FOLDERS.some((folder) => existsSync(`${folder}/${name}`));
  return [
    checkKernel(release()),
    ["", "/unified"].some((hybrid) => existsSync(`/sys/fs/cgroup${hybrid}/cgroup.controllers`))
      ? passed("cgroup v2")
      : failed(
          "cgroup v2 is not mounted on /sys/fs/cgroup",
          "boot with systemd.unified_cgroup_hierarchy=1",
        ),
    checkFuse("/dev/fuse"),
    ["nft", "ip"].every(isInstalled)
      ? passed("nft and ip")
      : failed("nft or ip is missing", "install nftables and iproute2"),
    ...(isInstalled("nft") ? [checkVersion("nftables", versionOutput(nft))] : []),
    ...(isInstalled("systemctl") ? [checkVersion("systemd", versionOutput(systemctl))] : []),
  ];
}

const nft = { runSync: runProgramSync.bind(null, "nft") };

const versionOutput = (tool: typeof nft): string =>
  tool.runSync(["--version"], { env: withSystemPath(), timeout: REQUEST_MS_MAX }).stdout ?? "";

const numberIn = (text: string): string => /\d+(\.\d+)*/.exec(text)?.[0] ?? "";

const isAtLeast = (version: string, minimum: string): boolean =>
  version.localeCompare(minimum, "en", { numeric: true }) >= 0;

/** `output` is that of `--version`. */
export function checkVersion(name: "systemd" | "nftables", output: string): Check {
  const version = numberIn(output);
  const fix = `use ${name} ${MINIMUM_VERSIONS[name]} or later`;
  if (version === "") return warning(`cannot determine the version of ${name}`, fix);
  if (isAtLeast(version, MINIMUM_VERSIONS[name])) return passed(`${name} ${version}`);
  return failed(`${name} ${version} is too old`, fix);
}

/** Replication needs openat2(2). */
export function checkKernel(version: string): Check {
  if (isAtLeast(numberIn(version), MINIMUM_VERSIONS.Linux)) return passed(`kernel ${version}`);
  return failed(
    `kernel ${version} is too old`,
    `use Linux ${MINIMUM_VERSIONS.Linux} or later (Debian 11, Ubuntu 22.04, RHEL 9)`,
  );
}

export function checkFuse(device: string): Check {
  try {
    closeSync(openSync(device, "r+"));
    return passed("FUSE");
  } catch (error) {
    return failed(
      `FUSE is unavailable: ${String(error)}`,
      `run modprobe fuse; in a container, pass ${device} through`,
    );
  }
}

/** Beyond the allowed skew, new certificates are not valid yet on one side. */
export function checkClock(offsetMs: number): Check {
  const fix = `enable NTP here and on the control plane: ${ENABLE_NTP[host.name]}`;
  const distanceMs = Math.abs(offsetMs);
  if (Number.isNaN(offsetMs)) return warning("clock not checked: the response has no date", fix);
  if (distanceMs <= CLOCK_WARNING_MS) return passed("clock");
  const text = `clock is ${Math.round(distanceMs / 1000)} s ${offsetMs > 0 ? "ahead of" : "behind"} the control plane`;
  return distanceMs < CLOCK_SKEW_MS_MAX ? warning(text, fix) : failed(text, fix);
}

async function checkControlPlane(url: string): Promise<Check[]> {
  try {
    const headers = await readServerHeaders(url);
    return [
      passed(`control plane ${url}`),
      checkClock(Date.now() - Date.parse(headers.date ?? "")),
      ...checkSeparateMachine(headers),
    ];
  } catch (error) {
    return [
      failed(
        `control plane ${url} is unreachable: ${String(error)}`,
        "start the server, allow its port in the firewall, or set HTTPS_PROXY",
      ),
    ];
  }
}

/** Only a warning, because a farm needs no third vote. */
function checkSeparateMachine(headers: IncomingHttpHeaders): Check[] {
  const digest = createHash("sha256").update(host.bootId()).digest("hex");
  if (headers[HOST_HEADER] !== digest) return [];
  const { text, remedy = "" } = sharedHostProblem("this node");
  return [warning(text, remedy)];
}

function readServerHeaders(url: string): Promise<IncomingHttpHeaders> {
  return new Promise((resolve, reject) => {
    // A wrong clock fails certificate validation. The request has no secret, and the response is only reported.
    const agent = new ProxyAwareAgent({ rejectUnauthorized: false });
    const options = { agent, signal: AbortSignal.timeout(REQUEST_MS_MAX) };
    request(new URL(enrolmentApi.installer.path, url), options, (response) => {
      resolve(response.headers);
      response.destroy();
    })
      .on("error", reject)
      .end();
  });
}
