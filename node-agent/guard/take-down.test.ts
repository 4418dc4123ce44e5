import { type ChildProcess, spawn } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  read,
  readSync,
  rmdirSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, describe, expect, test } from "vitest";
import { until } from "#model/testing/until.ts";
import { mountTargets } from "../modules/mirror/data/mount-targets.ts";
import { cString } from "../platform/linux/library.ts";
import { MNT_DETACH, mount, umount2 } from "../platform/linux/mount.ts";
import { readMounts } from "../platform/proc/mounts.ts";
import { readProcess } from "../platform/proc/process-table.ts";
import { IS_PRIVILEGED } from "../platform/testing/privileges.ts";
import { takeDown } from "./take-down.ts";

const NOTHING = { addresses: [], cgroupPath: null, processMark: null, ownMounts: [] };
const cleanUps: (() => void)[] = [];
afterEach(() => {
  for (const cleanUp of cleanUps.splice(0).reverse()) cleanUp();
});

/** A FUSE file system whose server takes requests and never answers, as a hung agent does. */
function mountUnresponsive(): { mountPoint: string; device: number } {
  const mountPoint = mkdtempSync(join(tmpdir(), "mirrorfarm-silence-"));
  cleanUps.push(() => rmdirSync(mountPoint));
  const device = openSync("/dev/fuse", "r+");
  cleanUps.push(() => closeSync(device));
  const options = `fd=${device},rootmode=40000,user_id=0,group_id=0`;
  const type = cString("fuse.mirrorfarm");
  const result = mount(cString("silence"), cString(mountPoint), type, 0, cString(options));
  expect(result).toBe(0);
  cleanUps.push(() => umount2(cString(mountPoint), MNT_DETACH));
  // FUSE_INIT is the one request that is answered (linux/fuse.h: fuse_out_header, fuse_init_out).
  const request = Buffer.alloc(135_168);
  readSync(device, request);
  const reply = Buffer.alloc(16 + 64);
  reply.writeUInt32LE(reply.length, 0);
  request.copy(reply, 8, 8, 16);
  reply.writeUInt32LE(7, 16);
  reply.writeUInt32LE(31, 20);
  reply.writeUInt32LE(4_096, 16 + 20);
  writeSync(device, reply);
  return { mountPoint, device };
}

describe.runIf(IS_PRIVILEGED)("taking down (needs root)", () => {
  test("ends a process that waits in a file operation of an agent that never answers", async () => {
    const { mountPoint, device } = mountUnresponsive();
    const child: ChildProcess = spawn("stat", [join(mountPoint, "file")], { stdio: "ignore" });
    let hasEnded = false;
    child.once("exit", () => {
      hasEnded = true;
    });
    cleanUps.push(() => child.kill("SIGKILL"));
    // Once the server has taken the request, no signal ends the wait (fs/fuse/dev.c).
    await promisify(read)(device, Buffer.alloc(135_168), 0, 135_168, null);
    child.kill("SIGKILL");
    await until(() => readProcess(child.pid ?? 0)?.state === "D", "stat is uninterruptible");
    expect(hasEnded).toBe(false);
    expect(takeDown({ ...NOTHING, ...mountTargets(readMounts(), [mountPoint]) })).toEqual([]);
    await until(() => hasEnded, "stat exits");
  });

  test("finds processes by their mark where there is no cgroup", async () => {
    const mark = `MIRRORFARM_CONTAINMENT=take-down-test-${process.pid}`;
    const [name = "", value] = mark.split("=");
    const marked = spawn("sh", ["-c", "sleep 60 & wait"], { env: { [name]: value, PATH: "/bin" } });
    const other = spawn("sleep", ["60"]);
    cleanUps.push(() => other.kill("SIGKILL"));
    const ended = new Promise((resolve) => marked.once("exit", (_, signal) => resolve(signal)));
    await until(() => readProcess(marked.pid ?? 0)?.command === "sh", "the shell runs");
    expect(takeDown({ ...NOTHING, processMark: mark })).toEqual([]);
    expect(await ended).toBe("SIGKILL");
    expect(other.exitCode).toBeNull();
  });

  test("kills a cgroup and its descendants on a kernel without cgroup.kill", async () => {
    const cgroupPath = mkdtempSync(join(tmpdir(), "mirrorfarm-cgroup-"));
    cleanUps.push(() => rmSync(cgroupPath, { recursive: true }));
    const children = [cgroupPath, join(cgroupPath, "nested")].map((path) => {
      const child = spawn("sleep", ["60"]);
      cleanUps.push(() => child.kill());
      mkdirSync(path, { recursive: true });
      writeFileSync(join(path, "cgroup.procs"), `${child.pid}\n`);
      return child;
    });
    expect(takeDown({ ...NOTHING, cgroupPath })).toEqual([]);
    await until(() => children.every((child) => child.signalCode === "SIGKILL"), "both are killed");
  });

  test("ignores targets that are already gone, and reports failures", () => {
    const address = { address: "10.9.8.7", prefixLength: 32, interfaceName: "nowhere0" };
    const ownMounts = [{ id: 1, device: "0:1", path: "/nowhere" }];
    const gone = { addresses: [address], ownMounts, cgroupPath: "/sys/fs/cgroup/no" };
    expect(takeDown({ ...NOTHING, ...gone })).toEqual([]);
    expect(takeDown({ ...NOTHING, cgroupPath: "/etc/hostname" })).toHaveLength(1);
  });
});
