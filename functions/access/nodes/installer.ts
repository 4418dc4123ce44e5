/**
 * The join command and the script that it downloads. The command reaches the operator over an
 * authenticated connection and pins the script's SHA-256, and the script pins each package's. The
 * downloads therefore need no trusted certificate.
 */

import { createHash } from "node:crypto";
import type { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { NodePackage } from "#model/contract/jobs/patching.ts";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";

export { NodePackage };

/** For example `deb-x86_64`, with the architecture as `uname -m` prints it. */
export function packageKind(path: string): string | null {
  const [, architecture = "", format] =
    /[-_.](x64|amd64|x86_64|arm64|aarch64)(?:-[0-9a-f]+)?\.(deb|rpm|tar\.gz)$/.exec(path) ?? [];
  const machine = ["arm64", "aarch64"].includes(architecture) ? "aarch64" : "x86_64";
  return format === undefined ? null : `${format}-${machine}`;
}

export const installerScript = (packages: readonly NodePackage[]): string => `#!/bin/sh
# Installs Mirrorfarm unless it is installed, joins the cluster and starts the agent.
# Usage: echo TOKEN | sh SCRIPT URL NODE [options of mirrorfarm join]
set -eu
fail() { echo "$1" >&2; exit 1; }
has() { command -v "$1" > /dev/null; }
if [ "$(id -u)" -ne 0 ]; then
  has sudo || fail "the installation needs root: run this line as root"
  exec sudo --preserve-env=HTTPS_PROXY,https_proxy,NO_PROXY,no_proxy sh "$0" "$@"
fi
[ -d /run/systemd/system ] || fail "systemd is not running: nodes need Linux with systemd"
url=$1 node=$2
shift 2
umask 022
PATH=$PATH:/usr/sbin:/sbin
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

download() {
  case $1-$(uname -m) in
${packages.map(({ path, sha256 }) => `    ${packageKind(path)}) path=${path} sum=${sha256} ;;\n`).join("")}    *) return 1 ;;
  esac
  file=$folder/mirrorfarm.$1
  curl -fsSgk --connect-timeout 20 --speed-time 60 --retry 3 -o "$file" "$url/$path" ||
    fail "cannot download $url/$path: check the network and run this line again"
  echo "$sum  $file" | sha256sum -c --status ||
    fail "wrong checksum of $url/$path, nothing installed: get a new line with mirrorfarm token create $node"
  # apt reads it as an unprivileged user.
  chmod 755 "$folder"
}

apt_install() { apt-get install -y "$@" || { apt-get update && apt-get install -y "$@"; }; }

install_package() {
  if has apt-get && download deb; then apt_install "$file"
  elif has dnf && download rpm; then dnf install -y "$file"
  elif download tar.gz; then
    if has nft && has ip; then :
    elif has apt-get; then apt_install nftables iproute2
    elif has dnf; then dnf install -y nftables iproute tar
    fi
    mkdir -p /opt/mirrorfarm
    tar -xzf "$file" --no-same-owner -C /opt/mirrorfarm
    /opt/mirrorfarm/install
  else
    fail "the control plane has no package for this system ($(uname -m)): install Mirrorfarm here, then run this line again"
  fi
}

export DEBIAN_FRONTEND=noninteractive
if [ ! -x /opt/mirrorfarm/bin/mirrorfarm ] || ! systemctl cat mirrorfarm > /dev/null 2>&1; then
  install_package < /dev/null
fi
/opt/mirrorfarm/bin/mirrorfarm join --start --url "$url" --node "$node" "$@"
`;

/** The token goes through the shell's built-in `echo`, so no process list shows it. */
export function withJoinCommand(
  answer: TokenAnswer,
  packages: readonly NodePackage[],
): TokenAnswer {
  const sha256 = createHash("sha256").update(installerScript(packages)).digest("hex");
  const url = answer.agentUrl.replaceAll("'", "%27");
  const steps = [
    "f=$(mktemp)",
    `curl -fsSgk -m 30 -o "$f" '${url}${enrolmentApi.installer.path}'`,
    `echo "${sha256}  $f" | sha256sum -c --quiet`,
    `echo ${answer.token} | sh "$f" '${url}' ${answer.node}`,
  ];
  return { ...answer, joinCommand: steps.join(" && ") };
}

/** For a node whose agent is installed and keeps running. */
export function withRecoveryCommand(answer: TokenAnswer): TokenAnswer {
  const url = answer.agentUrl.replaceAll("'", "%27");
  const join = `mirrorfarm join --recover --url '${url}' --node ${answer.node}`;
  return { ...answer, joinCommand: `echo ${answer.token} | ${join}` };
}
