#!/bin/bash
# A new machine's first start: it installs the agent and asks to be a node. Nothing here is a secret.
# Terraform and the CDK construct fill in the variables in braces.
set -euo pipefail
umask 022
folder=$(mktemp -d)
cd "$folder"
url='${url}'
pinned='${agent_url}'
# A self-hosted control plane presents a certificate of the cluster CA.
printf %s '${ca_certificate}' > ca.crt
if [ -s ca.crt ]; then trust='--cacert ca.crt'; else trust=; fi
fetch() { curl -fsSLg --connect-timeout 20 --speed-time 60 $trust "$@"; }

# The installer of the join command gives this machine the control plane's current release.
# With --help, the installer of every release leaves the join to mirrorfarm-join.service.
install_current() {
  fetch --proto =https -o installer "$url/v1/nodes/installer" && sh installer "$url" '${node}' --help > /dev/null
}

install_deb() { DEBIAN_FRONTEND=noninteractive apt-get install -y ./agent.deb; }

# A package that the operator hosts elsewhere is installed as pinned.
install_pinned() {
  case $pinned in *.deb) file=agent.deb ;; *) file=agent.tar.gz ;; esac
  fetch -o "$file" "$pinned" && echo "${agent_sha256}  $file" | sha256sum --check --quiet || return
  hash nft || ! hash apt-get || { apt-get update && apt-get install -y nftables; } || return
  case $file in
    *.deb) install_deb || { apt-get update && install_deb; } ;;
    *) mkdir -p /opt/mirrorfarm && tar -xzf agent.tar.gz --no-same-owner -C /opt/mirrorfarm && /opt/mirrorfarm/install ;;
  esac
}

mkdir -p /etc/mirrorfarm
cat > /etc/mirrorfarm/join.conf <<'END'
CLUSTER=${cluster}
NODE=${node}
ADDRESS=${address}
URL=${url}
CA=${ca_fingerprint}
END
case $pinned in "$url"/*) install=install_current ;; *) install=install_pinned ;; esac
for attempt in $(seq 60); do
  if $install; then break; fi
  [ "$attempt" -lt 60 ] || exit 1
  sleep 10
done
# An image that already has this release has started nothing.
systemctl daemon-reload
systemctl --no-block start mirrorfarm-join.service mirrorfarm.service
cd /
rm -rf "$folder"
# This script runs only once, so its work must survive a power failure.
sync -f /opt /etc
