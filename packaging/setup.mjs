#!/usr/bin/env node
/**
 * The entry point of the npm scripts, on a machine that may have only Node and npm. Installs the
 * profile's npm packages and Debian packages, then runs a file.
 * Without root, it prints the apt-get command instead.
 *
 *   node packaging/setup.mjs PROFILE FILE.ts [arguments...]
 *   node packaging/setup.mjs --stages [--list] STAGE...    only the Debian packages of test stages
 *
 * It is plain JavaScript without dependencies, because it runs before anything is installed.
 */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = join(dirname(fileURLToPath(import.meta.url)), "..");
const PROGRAMS = join(ROOT, "node_modules", ".bin");
const NODE_MAJOR_MIN = 26;
const NPM_STAMP = join(ROOT, "node_modules", ".setup-done");
const CONSOLE_STAMP = join(ROOT, "console", "dist", ".setup-done");
const IS_ROOT = process.getuid?.() === 0;

/** A Debian package counts as installed if one of its `files` exists. */
const DEBIAN = {
  fuse3: { files: ["/usr/bin/fusermount3"], why: "mounts replicated directories" },
  iproute2: { files: ["/usr/sbin/ip", "/sbin/ip", "/usr/bin/ip"], why: "addresses, namespaces" },
  nftables: { files: ["/usr/sbin/nft"], why: "cuts links in the lab" },
  conntrack: { files: ["/usr/sbin/conntrack"], why: "a machine's network" },
  "iputils-ping": { files: ["/usr/bin/ping", "/bin/ping"], why: "the splitbrain checker" },
  e2fsprogs: { files: ["/usr/sbin/mkfs.ext4", "/sbin/mkfs.ext4"], why: "disks of the lab" },
  attr: { files: ["/usr/bin/setfattr"], why: "sets extended attributes" },
  procps: { files: ["/usr/bin/ps", "/bin/ps"], why: "process lists" },
  "util-linux-extra": { files: ["/usr/bin/fincore"], why: "measures the page cache" },
  libfaketime: {
    files: ["x86_64", "aarch64"].map(
      (machine) => `/usr/lib/${machine}-linux-gnu/faketime/libfaketimeMT.so.1`,
    ),
    why: "steps the clocks of the lab",
  },
  postgresql: { files: ["/usr/bin/pg_lsclusters"], why: "the lab's real application" },
  "mariadb-server": { files: ["/usr/bin/mariadbd-safe"], why: "a database of the soak test" },
  "chromium-headless-shell": {
    files: ["/usr/bin/chromium-headless-shell"],
    why: "runs the browser tests",
  },
  systemd: {
    files: ["/lib/systemd/systemd"],
    why: "boots test machines, and has tools for their scripts",
  },
  dbus: { files: ["/usr/bin/dbus-daemon"], why: "lets systemctl freeze a service" },
  "fonts-liberation": {
    files: ["/usr/share/fonts/truetype/liberation"],
    why: "the console's text",
  },
  "qemu-user": { files: ["/usr/bin/qemu-aarch64"], why: "runs the arm64 system-call tests" },
  "qemu-system-x86": { files: ["/usr/bin/qemu-system-x86_64"], why: "boots other kernels" },
  socat: { files: ["/usr/bin/socat"], why: "reaches the shell of a QEMU guest" },
  mmdebstrap: { files: ["/usr/bin/mmdebstrap"], why: "builds roots of other Debian releases" },
  python3: { files: ["/usr/bin/python3"], why: "runs firewalld and ufw in the lab" },
  curl: { files: ["/usr/bin/curl"], why: "runs the join line" },
  openssl: { files: ["/usr/bin/openssl"], why: "certificates of test servers" },
  rpm: { files: ["/usr/bin/rpmbuild"], why: "installs and builds RPM packages" },
  "man-db": { files: ["/usr/bin/mandb"], why: "checks the man page" },
  shellcheck: { files: ["/usr/bin/shellcheck"], why: "checks the shell scripts" },
  restic: { files: ["/usr/bin/restic"], why: "stores backups" },
  rclone: { files: ["/usr/bin/rclone"], why: "reaches Azure, and serves backup targets" },
  rsync: { files: ["/usr/bin/rsync"], why: "compares the copies after power cuts" },
  gcc: { files: ["/usr/bin/gcc"], why: "builds fsstress" },
  binutils: { files: ["/usr/bin/objdump"], why: "lists the versions of libc's symbols" },
  "libc6-dev": { files: ["/usr/include/stdio.h"], why: "builds fsstress" },
  "xz-utils": { files: ["/usr/bin/xz"], why: "unpacks the source of fsstress" },
  xfsprogs: { files: ["/sbin/mkfs.xfs"], why: "a file system with reflinks" },
  fio: { files: ["/usr/bin/fio"], why: "measures block writes and reads" },
  "linux-perf": { files: ["/usr/bin/perf"], why: "counts what a resync reads" },
  git: { files: ["/usr/bin/git"], why: "a workload of the benchmark" },
  "glusterfs-server": { files: ["/usr/sbin/glusterd"], why: "the benchmark's comparison" },
};
const BENCH_ONLY = ["fio", "git", "glusterfs-server", "linux-perf"];
const BROWSER = ["chromium-headless-shell", "fonts-liberation"];
const DATABASES = ["postgresql", "mariadb-server"];
const GUESTS = ["qemu-system-x86", "socat"];
/** The smaller packages, which all system stages share. */
const TOOLS = Object.keys(DEBIAN).filter(
  (name) => ![...BENCH_ONLY, ...BROWSER, ...DATABASES, ...GUESTS, "qemu-user"].includes(name),
);
/** The stages of test/runner/stages.ts. */
const STAGES = {
  check: ["shellcheck"],
  unit: [
    ...["iproute2", "nftables", "conntrack", "e2fsprogs", "xfsprogs", "procps"],
    ...["python3", "openssl", "rsync", "rpm", "binutils", "systemd", "attr"],
  ],
  smoke: ["fuse3", "iproute2", "procps", "python3", ...BROWSER],
  integration: TOOLS,
  sim: [],
  posix: TOOLS,
  contract: TOOLS,
  outside: [...TOOLS, "qemu-user"],
  browser: [...TOOLS, ...BROWSER, "postgresql"],
  install: TOOLS,
  agent: [...TOOLS, ...DATABASES],
  lab: [...TOOLS, ...DATABASES],
  faults: [...TOOLS, ...DATABASES],
  drivers: TOOLS,
  clouds: [...TOOLS, ...DATABASES],
  soak: [...TOOLS, ...DATABASES],
  systemd: [...TOOLS, ...DATABASES, ...BROWSER, ...GUESTS],
  operations: [...TOOLS, ...DATABASES],
  windows: TOOLS,
  platforms: [...TOOLS, ...DATABASES, ...GUESTS],
};
/** `byArgument` adds Debian packages for a command-line argument. `console` builds the console. */
const PROFILES = {
  playground: { debian: ["fuse3", "iproute2"], console: true },
  lab: {
    debian: [
      "fuse3",
      "iproute2",
      "nftables",
      "e2fsprogs",
      "procps",
      "libfaketime",
      "postgresql",
      "mariadb-server",
      "systemd",
      "dbus",
      "restic",
      "rclone",
      "curl",
      "python3",
    ],
    console: true,
  },
  bench: {
    debian: [
      ...["fuse3", "iproute2", "nftables", "e2fsprogs", "procps", "postgresql"],
      ...["fio", "git"],
    ],
    byArgument: {
      glusterfs: ["glusterfs-server"],
      backup: ["restic", "mariadb-server", "systemd", "dbus", "curl"],
      machine: ["linux-perf", "mmdebstrap", "mariadb-server", "systemd", "dbus", "python3", "curl"],
      "cut-over": ["mmdebstrap", "mariadb-server", "systemd", "dbus", "python3", "curl"],
      operator: BROWSER,
      jobs: ["mmdebstrap", "systemd", "dbus", "python3", "curl"],
      recovery: ["linux-perf", "mariadb-server", "python3", "curl"],
    },
    console: false,
  },
  // The runner knows which stages it runs, and installs their packages with --stages.
  test: { debian: [], console: true },
  package: { debian: [], console: true },
  screenshots: { debian: BROWSER, console: true },
  tools: { debian: [], console: false },
  infra: { debian: [], console: true },
};

const log = (text) => process.stderr.write(`setup: ${text}\n`);
const fail = (text) => {
  process.stderr.write(`setup: ${text}\n`);
  process.exit(1);
};

/** Sends the command's output to standard error, which keeps standard output for the program. */
function run(command, args, why) {
  log(`${why}: ${command} ${args.join(" ")}`);
  const done = spawnSync(command, args, { cwd: ROOT, stdio: ["ignore", 2, 2], env: process.env });
  if (done.error) fail(`cannot run ${command}: ${done.error.message}`);
  return done.status === 0;
}

function installNpmPackages() {
  const lock = createHash("sha256")
    .update(readFileSync(join(ROOT, "package-lock.json")))
    .digest("hex");
  const isDone = existsSync(NPM_STAMP) && readFileSync(NPM_STAMP, "utf8") === lock;
  if (isDone) return;
  // All native dependencies are prebuilt, so none needs an install script (see CONTRIBUTING.md).
  const isInstalled = run(
    "npm",
    ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel", "error"],
    "npm packages",
  );
  if (!isInstalled) fail("npm ci failed; read its message above, then run the same command again");
  writeFileSync(NPM_STAMP, lock);
}

/** The Node that the packages include, if it runs on this system. */
const findNode = () => [join(PROGRAMS, "node")].find(existsSync) ?? process.execPath;

const isPresent = (name) => DEBIAN[name].files.some((path) => existsSync(path));

function installDebianPackages(names) {
  const missing = names.filter((name) => !isPresent(name));
  if (missing.length === 0) return;
  const command = `apt-get install -y --no-install-recommends ${missing.join(" ")}`;
  if (!existsSync("/usr/bin/apt-get")) {
    log(`not a Debian system: please install yourself ${missing.join(", ")}`);
    return;
  }
  if (!IS_ROOT) {
    for (const name of missing) log(`missing ${name} (${DEBIAN[name].why})`);
    log(`what needs them is not run; to install them type: sudo ${command}`);
    return;
  }
  // Debian's postgresql package would start a server, but the lab runs its own.
  const clusterSettings = "/etc/postgresql-common/createcluster.conf";
  process.env.DEBIAN_FRONTEND = "noninteractive";
  if (missing.includes("postgresql")) {
    const isCommonInstalled = run(
      "sh",
      ["-c", "apt-get update -q && apt-get install -y --no-install-recommends postgresql-common"],
      "Debian packages",
    );
    if (isCommonInstalled && existsSync(dirname(clusterSettings))) {
      run(
        "sed",
        ["-i", "s/^#*create_main_cluster.*/create_main_cluster = false/", clusterSettings],
        "no server of its own",
      );
    }
  } else if (!run("apt-get", ["update", "-q"], "package lists")) {
    log("apt-get update failed; trying with the lists that are there");
  }
  const isDone = run(
    "apt-get",
    ["install", "-y", "-q", "--no-install-recommends", ...missing],
    "Debian packages",
  );
  if (!isDone) log(`some Debian packages could not be installed; to try by hand: ${command}`);
  if (missing.includes("mariadb-server") && isPresent("mariadb-server")) disableMariadb();
}

/** Debian enables and starts the server on installation; the tests need only its programs. */
function disableMariadb() {
  const command = "service mariadb stop && update-rc.d mariadb disable";
  if (!run("sh", ["-c", `PATH=$PATH:/usr/sbin:/sbin; ${command}`], "no MariaDB on this host")) {
    log(`MariaDB may still be running on this host; to stop it: ${command}`);
  }
}

/** Rebuilds only if a source file is newer than the last build. */
function buildConsole() {
  // Only POSIX options, because the find of macOS cannot parse GNU's dates.
  const sources = ["console", "model", "-type", "f", "-name", "*.[tchj]s*"];
  const newer = spawnSync(
    "find",
    [...sources, "!", "-path", "console/dist/*", "-newer", CONSOLE_STAMP],
    { cwd: ROOT, encoding: "utf8" },
  );
  if (existsSync(CONSOLE_STAMP) && newer.stdout?.trim() === "") return;
  if (!existsSync(join(ROOT, "console", "vite.config.ts"))) return;
  const vite = join(ROOT, "node_modules", "vite", "bin", "vite.js");
  if (!run(findNode(), [vite, "build", "console", "--logLevel", "warn"], "the console")) {
    fail("the console did not build; read the message above");
  }
  writeFileSync(CONSOLE_STAMP, "");
}

function setUpStages(args) {
  const stages = args.filter((word) => word !== "--list");
  const packages = stages.flatMap((name) => STAGES[name] ?? fail(`no stage "${name}"`));
  const names = [...new Set(packages)];
  if (args.includes("--list")) console.log(names.join("\n"));
  else installDebianPackages(names);
}

function main() {
  if (process.argv[2] === "--stages") return setUpStages(process.argv.slice(3));
  const [profileName = "", file = "", ...rest] = process.argv.slice(2);
  const profile = PROFILES[profileName];
  if (profile === undefined)
    fail(`no profile "${profileName}"; known: ${Object.keys(PROFILES).join(", ")}`);
  if (Number(process.versions.node.split(".")[0]) < NODE_MAJOR_MIN)
    fail(`Node ${process.versions.node} is too old: install Node ${NODE_MAJOR_MIN} or later`);
  installNpmPackages();
  const extras = Object.entries(profile.byArgument ?? {}).filter(([word]) => rest.includes(word));
  if (process.platform === "linux")
    installDebianPackages([...profile.debian, ...extras.flatMap(([, names]) => names)]);
  if (profile.console) buildConsole();
  if (file === "") return;
  const path = `${PROGRAMS}:/usr/sbin:/sbin:${process.env.PATH ?? ""}`;
  const child = spawn(findNode(), [join(ROOT, file), ...rest], {
    cwd: ROOT,
    stdio: "inherit",
    env: { ...process.env, PATH: path },
  });
  // Forward signals, and wait for the child to exit gracefully.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
    process.on(signal, () => child.kill(signal));
  child.on("exit", (code, signal) => process.exit(signal ? 128 : (code ?? 1)));
}

main();
