#!/bin/bash
# A new machine's first start: it installs the agent and asks to be a node. Nothing here is a secret.
# Terraform and the CDK construct fill in the variables in braces.
set -euo pipefail
umask 022
folder=$(mktemp -d)
cd "$folder"
pinned='${agent_url}'
sum='${agent_sha256}'
case $pinned in *.deb) format=deb ;; *) format=tar.gz ;; esac
# A self-hosted control plane presents a certificate of the cluster CA.
printf %s '${ca_certificate}' > ca.crt
if [ -s ca.crt ]; then trust='--cacert ca.crt'; else trust=; fi
fetch() { curl -fsSLg --connect-timeout 20 --speed-time 60 $trust "$@"; }

# An upgraded or recreated control plane may no longer have the pinned package.
fetch_current() {
  local path current
  read -r path current < <(fetch --proto =https '${url}/v1/nodes/installer' |
    sed -n "s/^ *$format-$(uname -m)) path=\(.*\) sum=\(.*\) ;;/\1 \2/p") &&
    fetch -o "agent.$format" '${url}'/"$path" && sum=$current
}

for attempt in $(seq 60); do
  if fetch -o "agent.$format" "$pinned" || fetch_current; then break; fi
  [ "$attempt" -lt 60 ] || exit 1
  sleep 5
done
echo "$sum  agent.$format" | sha256sum --check --quiet
# Debian's images have neither nftables nor package lists.
for _ in {1..30}; do
  ! hash nft && hash apt-get || break
  apt-get update && apt-get -o DPkg::Lock::Timeout=300 install -y nftables && break
  sleep 10
done
mkdir -p /opt/mirrorfarm /etc/mirrorfarm
cat > /etc/mirrorfarm/join.conf <<'END'
CLUSTER=${cluster}
NODE=${node}
ADDRESS=${address}
URL=${url}
CA=${ca_fingerprint}
END
if [ "$format" = deb ]; then
  DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 install -y ./agent.deb
else
  tar -xzf agent.tar.gz --no-same-owner -C /opt/mirrorfarm
  /opt/mirrorfarm/install
fi
cd /
rm -rf "$folder"
# This script runs only once, so its work must survive a power failure.
sync -f /opt /etc
