/** The blockers and warnings of a protection plan. Keys and `{value}`s work as in table.ts. */
import { withImpact } from "./table.ts";

const blocker = withImpact("blocker");
const warning = withImpact("warning");

const ADD_JOB =
  "if a job is needed, add it on {primary}; with --exclude FILE, it can run on the live data";
const REMOVE_JOB =
  "disable or remove it on {standby}; with --exclude FILE, it can run on the live data";
const SAME_VERSION =
  "install the same version on both nodes, so that each can read the other's data";
const KEEP = "to leave a unit out of the machine, add --keep UNIT";

export const PLAN_FINDINGS = {
  // Docker
  "docker-unknown": blocker("start docker.service there"),
  "docker-on-standby": warning("check docker ps on {standby} first"),
  "docker-live-restore": blocker(
    "set live-restore to false in /etc/docker/daemon.json, and run systemctl reload docker",
  ),
  "docker-driver": blocker("run the containers with Podman, or change the driver to overlay2"),
  "docker-kernel": blocker("run the containers with Podman, or use Linux 5.7 or later"),
  "docker-swarm": blocker("run the containers with docker compose"),
  "no-restart-policy": blocker(
    "run docker update --restart unless-stopped {names}, and set restart: unless-stopped in a Compose file",
  ),

  // Scheduled jobs
  "standby-job-held": warning(ADD_JOB),
  "standby-job-paused": warning(ADD_JOB),
  "standby-job-runs": blocker(REMOVE_JOB),
  "standby-job-unguarded": warning(REMOVE_JOB),

  // Paths and disks
  "node-host-key": warning(
    "copy the key to a file of the application's own, and name that file in its configuration",
  ),
  "written-not-replicated": warning(
    "if that is lasting data, move it to a directory of the application's own",
  ),
  "written-in-container": warning(
    "if that is lasting data, put it in a named volume or a bind mount",
  ),
  "administrator-home": warning(
    "if the application keeps data there, such as a Maildir, add that directory with --add",
  ),
  "mount-inside": blocker("exclude {path}, and add the paths inside it one by one"),
  "mount-inside: container store": blocker("mount that disk at {path} instead"),
  "nothing-to-replicate": blocker("add its directories with --add"),
  "no-writes-seen": warning(
    "repeat the command while clients use the application, or name such paths with --add",
  ),
  "too-many-paths": blocker("exclude some, or move them below one directory"),
  "path-refused": blocker("leave it out, and add only the application's own files or directories"),
  "mounted-file": warning(
    "if a program must do that, move the file to a directory of the application's own",
  ),
  "written-single-file": warning("move the file to a directory of the application's own"),
  "anonymous-volume": blocker(
    "use a named volume or a bind mount, or exclude the path if its content may be lost",
  ),
  "path-missing": blocker("correct the path, or create it"),
  "exclusion-inside": blocker(
    "exclude {path}, and add the paths inside it that the application needs",
  ),
  "named-not-replicated": warning(
    "if it holds the application's data or settings, add it with --add",
  ),
  "path-refused: single file": blocker(
    "stop the application, move the file with any journal to a directory of the application's own, and configure the new path",
  ),
  "path-in-use": blocker(
    "protect {units} too, or stop it; or exclude {path} and add the application's paths inside it",
  ),
  "path-differs": blocker("move it away on {standby}"),
  "size-unknown": warning("compare du -sh there with the {free} that are free on {standby}"),
  "disk-full": blocker("free space or enlarge the disk"),

  // Units and packages
  "unit-refused": blocker("{alternative}"),
  "not-running": blocker("run systemctl start {units} on {primary}"),
  "not-running: some units": warning("run systemctl start {units} on {primary}"),
  "version-differs": blocker(SAME_VERSION),
  "version-differs: same series": warning(SAME_VERSION),
  "container-starts-at-boot": blocker(
    "run systemctl disable podman-restart on {node}, or use the restart policy on-failure",
  ),
  "package-missing": blocker("install on {standby}: {names}"),
  "library-missing": warning("install on {standby}: {names}"),

  // Accounts
  "account-in-use": blocker("stop {units} on {standby}, and repeat the command"),
  "account-in-use: by another account": blocker(
    "on {primary}: stop the application, run mirrorfarm node set-ids {name} --{kind} ID with an id that is free on both nodes, and start the application again",
  ),
  "service-restart": warning("choose a time at which a short interruption there is acceptable"),

  // Ports
  "port-on-node-address": blocker(
    "set the address to 0.0.0.0 or :: in {files}, and restart the application",
  ),
  "port-on-node-address: not configured": warning(
    "make it listen on 0.0.0.0 or ::, unless it binds to each address that the node has at its start",
  ),
  "loopback-only": warning(
    "make it listen on 0.0.0.0 or ::, unless its clients run on the same node",
  ),
  "node-address-in-configuration": warning(
    "if it stands for the application itself, replace it with the virtual IP",
  ),
  "port-in-use": warning(
    "make each application listen only on its own address, or use different ports",
  ),

  // Module
  "module-invalid": blocker("correct the request"),
  "source-needs-nat": warning(
    "if the application connects to the internet, give the subnet a NAT gateway",
  ),
  "evidence-missing": warning("check the plan's paths, and add any that it lacks"),
  "sandbox-relaxed": warning(
    "install perl on {node}, and keep /run out of the unit's InaccessiblePaths=",
  ),
  "vip-unusable": blocker("choose a free address in a subnet of both nodes"),
  "already-protected": blocker("see mirrorfarm status, or remove {id} first"),
  "name-taken": blocker("choose another name with --name"),
  "path-replicated": blocker("exclude the path"),

  // Standby
  "many-differences": warning(
    "if the node runs only this application, move its whole system with mirrorfarm protect --machine",
  ),

  // protect --machine
  "unit-unknown": blocker("correct --keep"),
  "already-protected: machine": blocker("see mirrorfarm status, and read {markers}"),
  "vip-unusable: IPv6": blocker("correct the addresses"),
  "no-ipv4": blocker("give the node an IPv4 address"),
  "size-too-small": blocker("use --size {size}M or more, or leave paths out with --exclude"),
  "system-excluded": blocker("exclude only the paths below it that the machine does not need"),
  "no-cgroup2": blocker("boot it with systemd.unified_cgroup_hierarchy=1"),
  "image-exists": blocker("move that file away, or choose another directory with --data"),
  "data-not-empty": blocker("choose an empty or new directory with --data"),
  "data-unsafe": blocker("choose another directory with --data"),
  "disk-full: machine": blocker("choose a larger disk with --data, or use --exclude or --size"),
  "package-missing: machine": blocker("install these packages there"),
  "unit-needed": blocker("leave those on the node too with --keep UNIT, or remove the dependency"),
  "unit-masked": warning("replace Requires= with Wants= in the unit that moves"),
  "resolver-is-application": blocker(
    "give the node another name server, or leave the unit there with --keep UNIT",
  ),
  "listener-without-unit": blocker(
    "start it from an enabled unit, or stop it; for a user's unit: loginctl enable-linger USER",
  ),
  "left-behind": blocker(
    "start it from a unit of its own, stop it, or leave it unprotected with --keep UNIT",
  ),
  "ssh-server": blocker("replace it with OpenSSH, or leave it to the node with --keep dropbear"),
  "process-without-unit": warning("start it from an enabled unit, or stop it"),
  "transient-unit": warning("write a unit file for each one that must run"),
  "container-not-restarted": warning("docker update --restart unless-stopped CONTAINER"),
  "docker-live-restore: machine": warning(
    "set live-restore to false in /etc/docker/daemon.json, and reload Docker",
  ),
  snap: blocker("replace each snap with a package, or add --accept snap if nothing needs them"),
  "kernel-server": blocker("stop it, or leave it out with --keep UNIT and --exclude PATH"),
  "selinux-enforcing": blocker(
    "remove that server from the cluster, and move it onto other nodes with --from ADDRESS",
  ),
  "time-server": blocker("give its clients another time server, and remove chrony's allow lines"),
  "runs-mirrorfarm": blocker("move the control plane to another host, or use --node for a node"),
  "encryption-lost": blocker(
    "choose a directory on an encrypted disk with --data, or add --accept encryption-lost",
  ),
  device: warning(KEEP),
  confinement: blocker("add --accept confinement to run these units without it"),
  "mount-lost": warning(
    "add network and bind mounts to /etc/fstab, and copy other files to a local disk",
  ),
  "address-lost": warning("if the nodes reach each other through a VPN, add --keep with its unit"),
  "address-lost: server": blocker(
    "give the nodes an address in the IPv6 subnet, remove the others, or add --accept address-lost",
  ),
  "address-lost: cloud": blocker("remove them, or add --accept address-lost"),
  "port-reserved": blocker("give it a port other than 7400 to 7473 and 9010"),
  "route-lost": blocker("add these routes on the nodes, or add --accept route-lost"),
  "address-leased": warning("reserve the address on the DHCP server, or take it out of the pool"),
  "ipv6-clients": warning("point them at the machine's IPv6 address, which --vip6 sets"),
  "ipv6-bound": blocker(
    "let the server listen on all addresses, and add --vip6 with a free IPv6 address",
  ),
  "needs-broadcasts": blocker(
    "allow MAC spoofing for both nodes on the hypervisor, or add --keep with the server's unit",
  ),
  "discovery-lost": warning("give the clients the virtual IP or its name"),
};
