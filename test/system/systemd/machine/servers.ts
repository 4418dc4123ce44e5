/** Servers that depend on their own address, and their clients. Scripts stop at the first error. */
export const [VIP, VIP6, CLIENT] = ["10.77.0.50", "fd00::50", "10.77.0.20"];

export type Server = {
  readonly packages: readonly string[];
  /** On the original node, for its own address. */
  readonly install: string;
  /** In the machine, or on a server that has that address: names the virtual IP. */
  readonly configure: string;
  readonly clientPackages?: readonly string[];
  /** On the client, which admits only the virtual IP. */
  readonly configureClient?: string;
  /** In the machine, before each check. `$ROUND` is the check's number. */
  readonly change?: string;
  /** On the client: succeeds once the server has served it in this round. */
  readonly check: string;
};

const file = (path: string, text: string): string => `cat >${path} <<END\n${text}\nEND`;
const inZabbix = (sql: string): string => `runuser -u zabbix -- psql -qAt zabbix -c "${sql}"`;

const zabbix: Server = {
  packages: ["zabbix-server-pgsql", "postgresql"],
  install: `cd /; runuser -u postgres -- sh -c 'createuser zabbix; createdb -O zabbix -E UTF8 -T template0 zabbix'
    zcat /usr/share/zabbix-server-pgsql/{schema,images,data}.sql.gz | runuser -u zabbix -- psql -q1 zabbix >/dev/null
    ${inZabbix(`UPDATE interface SET ip = '${CLIENT}'; UPDATE items SET status = 1 WHERE hostid = 10084;
      UPDATE items SET status = 0, delay = '1s' WHERE hostid = 10084 AND key_ = 'agent.ping';
      UPDATE items SET key_ = 'polled' WHERE hostid = 10084 AND key_ = 'agent.ping'`)}
    printf '%s\\n' DBHost= UnreachableDelay=1 UnavailableDelay=1 >>/etc/zabbix/zabbix_server.conf
    systemctl enable -q zabbix-server; systemctl restart zabbix-server`,
  configure: `printf '%s\\n' ListenIP=${VIP} SourceIP=${VIP} >>/etc/zabbix/zabbix_server.conf
    systemctl restart zabbix-server`,
  clientPackages: ["zabbix-agent", "zabbix-sender"],
  configureClient: `sed -i 's/^Server=.*/Server=${VIP}/; /^ServerActive/d' /etc/zabbix/zabbix_agentd.conf
    echo 'UserParameter=polled,touch /var/log/zabbix-agent/polled; echo 1' >>/etc/zabbix/zabbix_agentd.conf
    systemctl restart zabbix-agent`,
  check: `rm -f /var/log/zabbix-agent/polled; sleep 2; test -e /var/log/zabbix-agent/polled
    (zabbix_sender -z ${VIP} -s nobody -k none -o 1 || true) | grep 'total: 1'`,
};

const zone = (name: string): string =>
  `${file(`/var/cache/bind/${name}`, `\\$TTL 1\n@ SOA ns root $ROUND 3600 1 86400 1\n@ NS ns\nns A 192.0.2.1\nround TXT $ROUND`)}
    rndc reload ${name}`;
const named = (own: string, other: string, [primary, secondary]: readonly string[]): string =>
  `${file(
    "/etc/bind/named.conf",
    `options { directory "/var/cache/bind"; recursion no; dnssec-validation no; notify explicit; notify-delay 0;
  listen-on { ${own}; }; listen-on-v6 { none; }; notify-source ${own}; transfer-source ${own}; };
zone "${primary}" { type primary; file "${primary}"; allow-transfer { ${other}; }; also-notify { ${other}; }; };
zone "${secondary}" { type secondary; file "${secondary}"; primaries { ${other}; }; };`,
  )}
    systemctl restart named`;
const hasRound = (server: string, name: string): string =>
  `dig +short +time=1 +tries=1 @${server} round.${name} TXT | grep -x \\"$ROUND\\"`;

/** The primary of one zone, and the secondary of the client's. */
const bind: Server = {
  packages: ["bind9"],
  install: ":",
  configure: named(VIP, CLIENT, ["machine.test", "client.test"]),
  clientPackages: ["bind9", "bind9-dnsutils"],
  configureClient: named(CLIENT, VIP, ["client.test", "machine.test"]),
  change: zone("machine.test"),
  check: `${zone("client.test")}; rndc notify client.test
    ${hasRound(VIP, "client.test")}; ${hasRound(CLIENT, "machine.test")}`,
};

const kamailio: Server = {
  packages: ["kamailio"],
  install: "systemctl start kamailio",
  configure: `sed -i 's/^# *listen=.*/listen=${VIP}:5060/' /etc/kamailio/kamailio.cfg
    grep -q ^listen= /etc/kamailio/kamailio.cfg; systemctl restart kamailio`,
  check: `python3 /srv/sip-call.py ${VIP} ${CLIENT}`,
};

const vsftpd: Server = {
  packages: ["vsftpd"],
  install: `sed -i 's/^anonymous_enable=.*/anonymous_enable=YES/' /etc/vsftpd.conf; systemctl restart vsftpd`,
  configure: `sed -i 's/^listen=.*/listen=YES/; s/^listen_ipv6=.*/listen_address=${VIP}/' /etc/vsftpd.conf
    systemctl restart vsftpd`,
  change: "echo $ROUND >/srv/ftp/round",
  check: `for mode in '--ftp-port -' '--disable-epsv --no-ftp-skip-pasv-ip'; do
    curl -fsS -m 5 $mode ftp://${VIP}/round | grep -x $ROUND; done`,
};

/** Replies from a new port. */
const tftp: Server = {
  packages: ["tftpd-hpa"],
  install: ":",
  configure: ":",
  change: "echo $ROUND >/srv/tftp/round",
  check: `curl -fsS -m 5 tftp://${VIP}/round | grep -x $ROUND`,
};

const kea: Server = {
  packages: ["kea-dhcp4-server"],
  install: `${file(
    "/etc/kea/kea-dhcp4.conf",
    `{ "Dhcp4": { "interfaces-config": { "interfaces": ["eth0"] },
  "subnet4": [{ "subnet": "10.77.0.0/24", "pools": [{ "pool": "10.77.0.100 - 10.77.0.120" }] }] } }`,
  )}
    systemctl restart kea-dhcp4-server`,
  configure: `sed -i 's,"eth0","eth0/${VIP}",' /etc/kea/kea-dhcp4.conf; systemctl restart kea-dhcp4-server`,
  clientPackages: ["busybox"],
  check: `busybox udhcpc -i eth0 -nqf -t 2 -T 1 -s /bin/true 2>&1 | grep 'lease of 10.77.0.100 obtained from ${VIP}'`,
};

const nginx: Server = {
  packages: ["nginx-light"],
  install: ":",
  configure: `echo 'server { listen ${VIP}:80; listen [${VIP6}]:80; return 200 "$remote_addr $server_addr"; }' \\
    >/etc/nginx/sites-enabled/default; systemctl restart nginx`,
  check: `curl -fsS -m 5 http://${VIP}/ | grep -x '${CLIENT} ${VIP}'
    curl -fsS -m 5 'http://[${VIP6}]/' | grep -x 'fd00::20 ${VIP6}'`,
};

/** The client accepts a reply only from the address that it has asked. */
const freeradius: Server = {
  packages: ["freeradius"],
  install: `echo 'client site { ipaddr = ${CLIENT}\nsecret = shared }' >>/etc/freeradius/3.0/clients.conf`,
  configure: ":",
  clientPackages: ["freeradius-utils"],
  change: `sed -i "1i user$ROUND Cleartext-Password := secret" /etc/freeradius/3.0/mods-config/files/authorize
    systemctl restart freeradius`,
  check: `echo User-Name=user$ROUND,User-Password=secret | radclient -r 1 -t 2 ${VIP} auth shared | grep Access-Accept`,
};

/** It saves its retained messages when it stops, and after each change. */
const mosquitto: Server = {
  packages: ["mosquitto"],
  install: ":",
  configure: `printf '%s\\n' 'listener 1883 ${VIP}' 'allow_anonymous true' 'autosave_on_changes true' 'autosave_interval 1' >/etc/mosquitto/conf.d/site.conf
    systemctl restart mosquitto`,
  clientPackages: ["mosquitto-clients"],
  check: `mosquitto_pub -h ${VIP} -q 1 -r -t round/$ROUND -m $ROUND
    mosquitto_sub -h ${VIP} -t 'round/#' -C $ROUND -W 3 | sort -n | xargs | grep -x "$(seq -s ' ' $ROUND)"`,
};

export const SERVERS = { zabbix, bind, kamailio, vsftpd, tftp, kea, nginx, freeradius, mosquitto };
