/** The scripts of the template `machine`, in namespaces of their own. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { IS_PRIVILEGED } from "../node-agent/platform/testing/privileges.ts";
import { folderForTest } from "./setup/temporary-folder.ts";

const BIN = join(import.meta.dirname, "../modules/machine/bin");
const SCRIPT_MS_MAX = 60_000;
const canIsolate = IS_PRIVILEGED && ["/usr/sbin/nft", "/usr/sbin/conntrack"].every(existsSync);

/** Runs in an empty folder, with an empty network and an empty /run. */
function isolated(script: string, variables: Record<string, string> = {}): string {
  const { stdout, stderr } = spawnSync(
    "unshare",
    [
      "--mount",
      "--net",
      "bash",
      "-ec",
      `mount -n -t tmpfs tmpfs /run; ip link set lo up\n${script}`,
    ],
    {
      cwd: folderForTest("machine-scripts-"),
      encoding: "utf8",
      // Vitest's time limit cannot end a synchronous call.
      timeout: SCRIPT_MS_MAX,
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        PATH: "/usr/sbin:/usr/bin:/sbin:/bin",
        SAFEMODULE: "box",
        SAFEUSERBIN: BIN,
        ...variables,
      },
    },
  );
  return (stdout + stderr).trim();
}

const NETWORK = {
  VIP: "",
  ADDRESS: "",
  INTERFACE: "eth0",
  SERVICE_PORTS: "",
  UDP_PORTS: "",
  SSH_PORT: "2222",
};
const CONNECT = `run=/run/mirrorfarm-box.machine; mkdir -p $run/shared; echo /dev/loop0 >$run/device
  echo 'nameserver 127.0.0.53' >resolv.conf; mount -n --bind resolv.conf /etc/resolv.conf
  echo 0 >/proc/sys/net/ipv4/ip_forward
  neighbour() {
    touch /run/$1; unshare --net=/run/$1 true
    ip link add name $1 up type veth peer name eth0 netns /run/$1; ip address add $2.1/24 dev $1
    nsenter --net=/run/$1 sh -c "ip link set eth0 up; ip address add $2.2/24 dev eth0; ip route add default via $2.1"
  }
  neighbour lan 10.1.0
  bash $SAFEUSERBIN/network.sh connect
  count() { nsenter --net=$1 nft "table ip seen { chain in { type filter hook input priority 0; udp dport 53 counter; }; }"; }
  seen() { sleep 0.2; nsenter --net=$1 nft list table ip seen | grep -o 'packets [0-9]*'; }`;

describe.runIf(canIsolate)("a machine's network (needs root and nftables)", () => {
  test("an interface that appears later does not make the node a router", () => {
    const script = `${CONNECT}
      neighbour vpn 10.2.0; bash $SAFEUSERBIN/network.sh repair; count /run/lan
      nsenter --net=/run/vpn bash -c 'echo >/dev/udp/10.1.0.2/53'; seen /run/lan`;
    expect(isolated(script, NETWORK)).toBe("packets 0");
  });

  test("a name server inside gets its clients' queries, but not those to the node's resolver", () => {
    const script = `${CONNECT}
      count $run/network
      echo >/dev/udp/127.0.0.53/53; seen $run/network
      nsenter --net=/run/lan bash -c 'echo >/dev/udp/10.1.0.1/53'; seen $run/network`;
    expect(isolated(script, { ...NETWORK, UDP_PORTS: "53" })).toBe("packets 0\npackets 1");
  });

  test("a client's port whose connection ended with the machine reaches the next boot, at another link address", () => {
    const script = `${CONNECT}; ip address add $VIP/32 dev lo
      serve() { nsenter --net=$run/network perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(LocalPort => 80, Listen => 9); open F, ">ready"; sleep 9' &>/dev/null &
        until rm ready 2>/dev/null; do sleep 0.05; done; }
      ask() { nsenter --net=/run/$1 perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(PeerAddr => "$ENV{VIP}:80", LocalPort => 4000, Timeout => 2); print $s ? "connected " : $!; system @ARGV' "\${@:2}"; }
      serve; ask lan ip link delete eth0; bash $SAFEUSERBIN/network.sh disconnect; kill $!
      neighbour again 10.1.0; umount -n $run/router $run/network; echo /dev/loop1 >$run/device
      bash $SAFEUSERBIN/network.sh connect; serve; ask again true; kill $!`;
    expect(isolated(script, { ...NETWORK, VIP: "10.1.0.50" })).toBe("connected connected");
  });

  const HOOKS = `. $SAFEUSERBIN/application.sh; login_notice=$PWD/notice; ip address add 10.1.0.50/32 dev lo
    require_packages() { :; }; require_safe_links() { :; }; touch $MACHINE_IMAGE
    perl -MIO::Socket::INET -e '@s = map { IO::Socket::INET->new(LocalPort => $_, Listen => 9) } 80, 9010; open F, ">ready"; sleep 60' &>/dev/null &
    trap "kill $!" EXIT; until [ -e ready ]; do sleep 0.05; done
    ask() { nsenter --net=/run/lan bash -c ": </dev/tcp/$1" 2>/dev/null && echo node || echo refused; }
    bash $SAFEUSERBIN/network.sh disconnect`;
  const STOPPED = { ...NETWORK, MACHINE_IMAGE: "/run/root.img" };

  test("the node's own server does not answer at the virtual IP of a machine that does not run", () => {
    const script = `${CONNECT}; ${HOOKS}
      after_stop; ask 10.1.0.50/80; ask 10.1.0.50/9010; ask 10.1.0.1/80; before_start; ask 10.1.0.50/80
      umount -n $run/router $run/network; remove_files; ask 10.1.0.50/80`;
    expect(isolated(script, { ...STOPPED, VIP: "10.1.0.50" })).toBe(
      "refused\nnode\nnode\nrefused\nnode",
    );
  });

  test("without a virtual IP, the node's own server keeps its port only while the module does not serve", () => {
    const script = `${CONNECT}; ${HOOKS}
      after_stop; ask 10.1.0.1/80; before_start; ask 10.1.0.1/80; after_stop; ask 10.1.0.1/80`;
    expect(isolated(script, { ...STOPPED, SERVICE_PORTS: "80" })).toBe("node\nrefused\nnode");
  });
});

describe.runIf(canIsolate && existsSync("/dev/loop-control"))(
  "a new machine (needs root and loop devices)",
  () => {
    const SOURCE = `mkdir -p data source/etc source/lib/systemd source/bin
    for name in bash rm ln mkdir mount mknod; do
      cp "$(command -v $name)" source/bin/; ldd source/bin/$name | grep -o '/[^ ]*' | xargs cp --parents -t source
    done
    cp source/bin/rm source/lib/systemd/systemd`;

    test("is not built in place of a lost disk", () => {
      const script = `${SOURCE}
      build() { unshare --mount bash $SAFEUSERBIN/image.sh build $PWD/data/root.img 256M source box; }
      build; rm data/root.img; build || ls data`;
      expect(isolated(script)).toMatch(/^\S+root\.img is missing.* restore a backup[^\n]*$/u);
    });
  },
);

describe.runIf(canIsolate)("the check of a node (needs root and nftables)", () => {
  const variables = {
    ...NETWORK,
    SERVICES: "machine-box",
    SIZE: "1G",
    SOURCE: "",
    MACHINE_IMAGE: "/run/data/box/root.img",
  };
  const CHECK =
    "mount -n -t cgroup2 none /sys/fs/cgroup; sh $SAFEUSERBIN/../../units.sh check && echo accepted";

  test("refuses an SSH port that would hide a server of the node", () => {
    const listen = `require("net").createServer().listen(2222, () => {
      require("child_process").spawnSync("sh", ["-c", process.argv[1]], { stdio: "inherit" }); process.exit() })`;
    const script = `${process.execPath} -e '${listen}' '${CHECK}'`;
    expect(isolated(script, variables)).toContain("port 2222 is in use");
    expect(isolated(script, { ...variables, VIP: "10.0.0.50" })).toBe("accepted");
  });

  test.runIf(existsSync("/dev/loop-control"))(
    "refuses a disk that an operator has mounted (needs root and loop devices)",
    () => {
      const script = `mkdir -p /run/data/box; truncate --size=1M $MACHINE_IMAGE
      device=$(losetup --find --show $MACHINE_IMAGE); trap "losetup --detach $device" EXIT; ${CHECK}`;
      expect(isolated(script, variables)).toContain("root.img is in use by a loop device");
    },
  );

  test("refuses a directory in which another account could replace the disk", () => {
    expect(isolated(`mkdir /run/data; chown nobody /run/data; ${CHECK}`, variables)).toContain(
      "nobody could replace",
    );
  });
});

describe.runIf(canIsolate && existsSync("/dev/loop-control"))(
  "a machine's disk (needs root and loop devices)",
  () => {
    test("is not mounted again while a namespace that has ended leaves it attached", () => {
      const script = `image="bash $SAFEUSERBIN/image.sh"; mkdir /run/data root; mount -n -t tmpfs tmpfs /run/data
      $image create /run/data/root.img 256M
      device=$(unshare --mount losetup --find --show /run/data/root.img); trap "losetup --detach $device" EXIT
      $image mount /run/data/root.img root`;
      expect(isolated(script)).toContain("root.img is in use by a loop device");
    });

    const DISK = `image="bash $SAFEUSERBIN/image.sh"; mkdir /run/data root again bin; $image create /run/data/root.img 256M
      answer() { printf '#!/bin/sh\ncase "$*" in *BACK-MAJ*) %s ;; esac; exec %s "$@"' "$1" "$(command -v losetup)" >bin/losetup; chmod +x bin/losetup; PATH=$PWD/bin:$PATH; }`;
    const BY_HAND = `device=$(losetup --find --show /run/data/root.img); trap "losetup --detach $device" EXIT`;
    const BY_MODULE = "$image mount /run/data/root.img root >/dev/null";

    test.each([
      ["the module", "is slow", "sleep 2.5", "is in use", BY_MODULE],
      ["an operator", "is slow", "sleep 2.5", "is in use", BY_HAND],
      ["an operator", "fails", "exit 1", "may be in use", BY_HAND],
      ["an operator", "prints nothing", "exit 0", "may be in use", BY_HAND],
    ])(
      "is not mounted again if %s has attached it and losetup %s",
      (_, __, answer, text, attach) => {
        const script = `${DISK}; ${attach}; answer '${answer}'; $image mount /run/data/root.img again`;
        expect(isolated(script)).toContain(`root.img ${text} by a loop device`);
      },
    );

    test("is mounted at most once by concurrent starts", () => {
      const script = `${DISK}; for _ in 1 2 3 4; do $image mount /run/data/root.img root 2>/dev/null & done; wait`;
      expect(isolated(script)).toMatch(/^(?:\/dev\/loop\d+)?$/u);
    });

    test("is mounted although another container's file of the same path does not answer", () => {
      const script = `${DISK}; mount -n -t tmpfs tmpfs /run/data; $image create /run/data/root.img 256M
      ${BY_MODULE}; umount -nl /run/data; answer 'sleep 30'; $image mount /run/data/root.img again`;
      expect(isolated(script)).toMatch(/^\/dev\/loop\d+$/u);
    });

    test("is not mounted again through a file system that covers an attached file", () => {
      const script = `image="bash $SAFEUSERBIN/image.sh"; mkdir /run/data root; $image create /run/data/root.img 256M
      device=$(losetup --find --show /run/data/root.img); trap "losetup --detach $device" EXIT
      mount -n -t tmpfs tmpfs /run/data; $image create /run/data/root.img 256M
      $image mount /run/data/root.img root`;
      expect(isolated(script)).toContain("root.img is in use by a loop device");
    });
  },
);

test.runIf(canIsolate)(
  "a build does not hide another module's later mount from itself (needs root and nftables)",
  () => {
    const script = `mount -n --make-shared /run; mkdir /run/other bin; touch bin/network.sh
    echo 'touch started; until [ -e mounted ]; do sleep 0.05; done; findmnt -no SOURCE /run/other' >bin/image.sh
    . $SAFEUSERBIN/application.sh; require_packages() { :; }; require_safe_links() { :; }
    SAFEUSERBIN=$PWD/bin before_start &
    until [ -e started ]; do sleep 0.05; done; mount -n -t tmpfs other /run/other; touch mounted; wait`;
    expect(isolated(script, { MACHINE_IMAGE: "/run/root.img", SOURCE: "/srv/root" })).toBe("other");
  },
);
