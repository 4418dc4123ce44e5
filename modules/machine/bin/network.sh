#!/bin/bash
# A machine's network:  network.sh connect|repair|disconnect | close address|ports | open
#
#   clients -- node ($link, $node_end) -- router ($router_end, $GATEWAY) -- machine ($own)
#
# The router is a network namespace that translates between the link's address and the machine's.
# The machine can therefore keep the address of the node that it came from, on either node, and its
# firewall cannot flush our rules. Only destinations are translated, so servers see their clients.
set -euo pipefail
# shellcheck source=modules/machine/bin/common.sh
. "${0%/*}/common.sh"

GATEWAY=169.254.53.1
PROBE_PORT=9010
LINKS='mfm-*'
# The interfaces that forward only because of a machine.
FORWARDING=/run/mirrorfarm-machines.forwarding

table=mirrorfarm-machine-$SAFEMODULE
closed=mirrorfarm-closed-$SAFEMODULE
link=$(sha256sum <<< "$SAFEMODULE")
link=mfm-${link:0:10}
prefix=${ADDRESS:-${VIP:-192.0.0.2}}
own=${prefix%/*}

# No two machines of a node have the same loop device.
choose_link_addresses() {
  local device
  read -r device < "$run/device"
  device=${device#/dev/loop}
  node_end=169.254.$((64 + device / 128 % 64)).$((device % 128 * 2))
  router_end=${node_end%.*}.$((device % 128 * 2 + 1))
}

in_router() { nsenter --net="$run/router" "$@"; }
in_machine() { nsenter --net="$run/network" "$@"; }

# The machine's resolvers 169.254.53.1 to .3 stand for those of the serving node.
name_servers() {
  local found
  found=$(awk '$1 == "nameserver" && $2 ~ /^[0-9.]+$/ && count++ < 3 { print $2 }' /etc/resolv.conf 2> /dev/null) || true
  echo "${found:-127.0.0.1}"
}

# resolver_rules router|node. A resolver on the node's loopback is reached through a port of the link.
resolver_rules() {
  local server index=0 dns='meta l4proto { tcp, udp } th dport'
  for server in $(name_servers); do
    index=$((index + 1))
    case $1:$server in
      router:127.*) echo "ip daddr ${GATEWAY%.*}.$index $dns 53 dnat to $node_end:$((5300 + index))" ;;
      router:*) echo "ip daddr ${GATEWAY%.*}.$index $dns 53 dnat to $server" ;;
      node:127.*) echo "iifname \"$link\" ip daddr $node_end $dns $((5300 + index)) dnat to $server:53" ;;
    esac
  done
}

connect() {
  local mtu
  choose_link_addresses
  mtu=$(ip -o route show default | sed -n '1s/.* dev \([^ ]*\).*/\1/p')
  mtu=$(cat "/sys/class/net/$mtu/mtu" 2> /dev/null) || mtu=1500
  ip link delete "$link" 2> /dev/null || true
  # Only the unit's mount namespace has these mounts, so the namespaces end with the unit.
  touch "$run/router" "$run/network"
  unshare --net="$run/network" ip link set lo up
  unshare --net="$run/router" sh -c 'cd /proc/sys/net/ipv4 && echo 1 > ip_forward && echo 0 | tee conf/*/rp_filter' > /dev/null
  ip link add name "$link" mtu "$mtu" up type veth peer name node mtu "$mtu" netns "$run/router"
  ip address add "$node_end/31" dev "$link"
  in_router ip -batch - << COMMANDS
link add name machine mtu $mtu up type veth peer name $INTERFACE mtu $mtu netns $run/network
link set dev node up
address add $router_end/31 dev node
address add $GATEWAY/32 dev machine
route add $own/32 dev machine
route add default via $node_end
COMMANDS
  # Programs see the subnet's size, but all of its other addresses lie beyond the gateway.
  in_machine ip -batch - << COMMANDS
link set dev $INTERFACE up
address add $prefix dev $INTERFACE noprefixroute
route add default via $GATEWAY dev $INTERFACE onlink
COMMANDS
  in_router nft -f - << RULES
table ip router {
  chain destination {
    type nat hook prerouting priority dstnat
    iifname "node" dnat to $own
    $(resolver_rules router)
  }
  chain source {
    type nat hook postrouting priority srcnat
    oifname "node" snat to $router_end
  }
}
RULES
  {
    name_servers | awk -v net="${GATEWAY%.*}" '{ print "nameserver " net "." NR }'
    grep -sE '^(search|domain|options)[[:space:]]' /etc/resolv.conf || true
  } > "$run/shared/resolv.conf"
  write_rules
  repair
}

# The node's port 22 stays the node's. With a virtual IP, the ports also stay open at the machine's
# own address, for the clients that still use it.
port_rules() {
  local tcp match="fib daddr type local ${VIP:+ip daddr $own}"
  tcp=$(tr , '\n' <<< "$SERVICE_PORTS" | grep -vx -e 22 -e "$PROBE_PORT" -e '' | paste -sd ,) || true
  [ -n "$VIP" ] || echo "$match tcp dport $SSH_PORT dnat to $router_end:22"
  [ -z "$tcp" ] || echo "$match tcp dport { $tcp } dnat to $router_end"
  [ -z "$UDP_PORTS" ] || echo "$match udp dport { $UDP_PORTS } dnat to $router_end"
}

# A balancer may send its probe to the virtual IP.
address_rules() {
  [ -z "$VIP" ] || printf '%s\n' "ip daddr $VIP tcp dport $PROBE_PORT return" "ip daddr $VIP dnat to $router_end"
}

# close address|ports
# The node has the virtual IP before the machine boots, during its reboot and after it has halted.
# The node's own servers, such as sshd, must not answer in its place.
close() {
  local rules router_end=none
  rules=$({ address_rules && { [ "$1" = address ] || port_rules; }; } | sed 's/dnat to .*/goto refuse/')
  nft -f - << RULES
add table ip $closed
delete table ip $closed
table ip $closed {
  chain input { type filter hook input priority -10
    ct state established,related return
    ct status dnat return
    ip daddr { $(name_servers | paste -sd ,) } iif lo meta l4proto { tcp, udp } th dport 53 return
    $rules
  }
  chain refuse {
    meta l4proto tcp reject with tcp reset
    meta l4proto != icmp reject
  }
}
RULES
}

write_rules() {
  # The machine would not answer a packet from its own address.
  local stand_in=${VIP:-$node_end}
  [ "$stand_in" != "$own" ] || stand_in=$node_end
  enable_forwarding
  close ports
  # A virtual IP precedes another machine's ports, and both precede the rules of a Docker on the node.
  nft -f - << RULES
add table ip $table
delete table ip $table
table ip $table {
  chain address_in { type nat hook prerouting priority -120
    $(address_rules)
    $(resolver_rules node)
  }
  chain address_out { type nat hook output priority -120
    $(address_rules)
  }
  chain ports_in { type nat hook prerouting priority -110
    $(port_rules)
  }
  # The agent needs the node's resolvers, even if the machine serves port 53.
  chain ports_out { type nat hook output priority -110
    ip daddr { $(name_servers | paste -sd ,) } meta l4proto { tcp, udp } th dport 53 return
    $(port_rules)
  }
  chain source { type nat hook postrouting priority 90
    oifname "$link" ip saddr 127.0.0.0/8 snat to $node_end
    oifname "$link" ip saddr { $own, $router_end, $stand_in } snat to $stand_in
    oifname != "$link" ip saddr $router_end masquerade
  }
  # systemd-resolved answers only loopback addresses.
  chain resolver { type nat hook input priority 90
    iifname "$link" ip daddr 127.0.0.0/8 snat to 127.0.0.1
  }
  # A cloud's metadata service replies with a limit of one hop.
  chain hops { type filter hook prerouting priority -90
    ip daddr $router_end ip ttl < 3 ip ttl set 3
  }
  chain no_routing { type filter hook forward priority 0
    $(sed "s/.*/iifname \"&\" oifname != \"$LINKS\" ct state new ct status \& dnat == 0 drop/" "$FORWARDING")
  }
}
RULES
  forget_flows
}

# A UDP flow keeps its first translation, or the lack of one, for as long as its client sends.
forget_flows() {
  local port
  [ -z "$VIP" ] || conntrack --delete --proto udp --orig-dst "$VIP" &> /dev/null || true
  for port in ${UDP_PORTS//,/ }; do conntrack --delete --proto udp --orig-port-dst "$port" &> /dev/null || true; done
}

enable_forwarding() {
  local setting name value
  touch "$FORWARDING"
  for setting in /proc/sys/net/ipv4/conf/*/forwarding; do
    name=${setting%/*}
    name=${name##*/}
    if [[ $name =~ ^(all|default|lo)$ ]] || ! read -r value < "$setting" || [ "$value" = 1 ]; then continue; fi
    # shellcheck disable=SC2053
    [[ $name == $LINKS ]] || grep -qxF -- "$name" "$FORWARDING" || echo "$name" >> "$FORWARDING"
    echo 1 > "$setting"
  done
  echo 1 > "/proc/sys/net/ipv4/conf/$link/route_localnet"
}

# A drop in any table is final, so each chain of the node's firewall needs an exception. The
# machine has a firewall of its own. nft warns of each table of iptables, such as Docker's.
pass_firewall() {
  local family owner chain hook
  nft list chains 2> /dev/null | awk '$1 == "table" { family = $2; table = $3 } $1 == "chain" { chain = $2 }
    $1 == "type" && $2 == "filter" && $4 ~ /^(forward|input)$/ && family ~ /^(ip|inet)$/ && table !~ /^mirrorfarm/ {
      print family, table, chain, $4 }' |
    while read -r family owner chain hook; do
      [[ $(nft list chain "$family" "$owner" "$chain" 2> /dev/null) != *"\"$LINKS\""* ]] || continue
      if [ "$hook" = input ]; then
        echo "insert rule $family $owner $chain iifname \"$LINKS\" ip daddr 127.0.0.0/8 accept"
      else
        printf "insert rule $family $owner $chain %sifname \"$LINKS\" accept\n" i o
      fi | nft -f - || echo "cannot admit the machine's traffic in the chain $chain of the table $family $owner" >&2
    done
  grep -qsx filter /proc/net/ip_tables_names && command -v iptables-legacy > /dev/null || return 0
  for rule in "FORWARD -i ${LINKS%?}+" "FORWARD -o ${LINKS%?}+" "INPUT -i ${LINKS%?}+ -d 127.0.0.0/8"; do
    # shellcheck disable=SC2086
    iptables-legacy -w -C $rule -j ACCEPT 2> /dev/null || iptables-legacy -w -I $rule -j ACCEPT
  done
}

# A reload of the node's firewall deletes the rules.
repair() {
  local known
  [ -e "/proc/sys/net/ipv4/conf/$link" ] || fail "the machine's link $link is missing: restart the module"
  choose_link_addresses
  known=$(cat "$FORWARDING" 2> /dev/null) || true
  enable_forwarding
  # A new interface now forwards too, and needs its rule in `no_routing`.
  [[ $(< "$FORWARDING") == "$known" && $(nft list chain ip "$table" source 2> /dev/null) == *masquerade* ]] || write_rules
  pass_firewall
}

disconnect() {
  local name
  nft delete table ip "$table" 2> /dev/null || true
  ip link delete "$link" 2> /dev/null || true
  forget_flows
  # A client that repeats its SYN or reuses its port would keep the translation, although the next boot may change the address.
  if [ -s "$run/device" ]; then
    choose_link_addresses
    conntrack --delete --reply-src "$router_end" &> /dev/null || true
    # Another machine may get this device, and with it these addresses.
    rm "$run/device"
  fi
  if compgen -G "/proc/sys/net/ipv4/conf/$LINKS" > /dev/null || [ ! -e "$FORWARDING" ]; then return; fi
  # Another program has turned forwarding on for all interfaces meanwhile.
  if [ "$(< /proc/sys/net/ipv4/ip_forward)" = 0 ]; then
    while read -r name; do echo 0 2> /dev/null > "/proc/sys/net/ipv4/conf/$name/forwarding" || true; done < "$FORWARDING"
  fi
  rm "$FORWARDING"
}

# The node's machines share the forwarding settings, and a checker must not undo a stop.
exec 9> "$FORWARDING.lock"
flock --wait 60 9 || fail "another change of the machines' network does not end"
case ${1-} in
  connect) connect ;;
  repair) repair ;;
  disconnect) disconnect ;;
  close) close "$2" ;;
  open) nft delete table ip "$closed" 2> /dev/null || true ;;
  *) fail "usage: network.sh connect|repair|disconnect|close|open" ;;
esac
