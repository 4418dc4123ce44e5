import { expect, test } from "vitest";
import { Restrictions, repairsOf } from "./restrictions.ts";

/** Each mount is "PATH TYPE OPTIONS". Returns the lines that are in force. */
function adapted(
  fstab: string[],
  mounts: string[],
  disks: string[],
  units = new Map<string, string>(),
): string[] {
  const live = ["/ ext4 rw", ...mounts].map((line) => {
    const [path = "", type = "", options = ""] = line.split(" ");
    return { path: path.replace("_", " "), type, options: options.split(",") };
  });
  return new Restrictions(fstab.join("\n"), live, units)
    .adaptFstab(["/", ...disks])
    .split("\n")
    .filter((line) => /^[^#]/u.test(line));
}

test("fstab keeps network, memory and bind mounts, and no device", () => {
  const kept = ["a:/x /nfs nfs4 defaults", "tmpfs /tmp tmpfs defaults", "/data/w /w none bind"];
  const disabled = [
    "UUID=1 / ext4 errors=remount-ro",
    "/swapfile none swap sw",
    "LABEL=E /boot/efi vfat ro",
    "/dev/b /data/ xfs nofail",
  ];
  expect(adapted([...kept, ...disabled], [], ["/data"])).toEqual([
    ...kept,
    "/data/ /data/ none bind 0 0",
  ]);
});

test("a disk keeps the restrictions that are in force, and those that its next boot would add", () => {
  expect(adapted(["/dev/b /data xfs users,exec"], ["/data xfs ro,nosymfollow"], ["/data"])).toEqual(
    ["/data /data none bind,ro,nosuid,nodev,nosymfollow 0 0"],
  );
});

test("a nested disk does not inherit its parent's restrictions", () => {
  const mounts = ["/ ext4 nodev", "/data ext4 noexec,nodev", "/data/bin ext4 rw"];
  expect(adapted(["UUID=1 / ext4 nodev"], mounts, ["/data", "/data/bin"])).toEqual([
    "/ / none bind,nodev 0 0",
    "/data /data none bind,noexec,nodev 0 0",
    "/data/bin /data/bin none bind,exec,dev,relatime 0 0",
  ]);
});

test("mounts and options that were added by hand get a line", () => {
  const mounts = [
    "/w ext4 ro",
    "/srv/my_uploads ext4 noexec",
    "/scratch tmpfs rw,noexec,size=8192k,inode64",
    "/dev/shm tmpfs nosuid,nodev,noexec",
    "/run tmpfs nosuid,nodev",
    "/sys/fs/bpf bpf noexec",
    "/var/lib/docker/containers/0123abcd/mounts/shm tmpfs noexec",
    "/tmp tmpfs noexec",
  ];
  expect(adapted(["/data/w /w none bind 0 0"], mounts, [], new Map([["/tmp", ""]]))).toEqual([
    "/data/w /w none bind,ro 0 0",
    "/srv/my\\040uploads /srv/my\\040uploads none bind,noexec 0 0",
    "tmpfs /scratch tmpfs defaults,noexec,size=8192k 0 0",
    "tmpfs /dev/shm tmpfs noexec,nosuid,nodev 0 0",
  ]);
});

test("a disk that 0.6.0 has merged gets back the restrictions that stop nothing", () => {
  const merged = (path: string, options: string, bind = "bind"): string =>
    `# Stays with the node: /dev/b ${path} ext4 ${options} 0 2\n${path} ${path} none ${bind} 0 0`;
  const fstab = [
    merged("/data", "ro,noexec,nosuid"),
    merged("/apps", "noexec,nodev"),
    merged("/plain", "defaults"),
    merged("/edited", "noexec", "bind,exec"),
  ].join("\n");
  expect(
    repairsOf(fstab, ["/apps/server"]).map(({ path, options }) => `${path} ${options}`),
  ).toEqual(["/data bind,noexec,nosuid", "/apps bind,nodev"]);
});
