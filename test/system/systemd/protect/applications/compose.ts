import { type Application, writeFile } from "../application.ts";

const PROJECT = "/opt/shop";
const get = (path: string): string => `curl -fsS -m 10 http://$ADDRESS:8080/cgi-bin/${path}`;
const cgi = (name: string, command: string): string =>
  `printf '%s\\n' '#!/bin/sh' echo '${command}' >web/www/cgi-bin/${name}`;

/** A web container, and a Redis container with a named volume. The images are built from Debian's programs. */
export const compose: Application = {
  packages: [
    ...["podman", "podman-compose", "runc", "netavark", "aardvark-dns", "iptables"],
    ...["busybox-static", "redis-tools"],
  ],
  // Podman's overlay storage cannot live on the node's root, which is an overlay itself.
  mountPoint: "/var/lib/containers",
  // crun and the default ulimits need CAP_SYS_RESOURCE, and lab nodes have no pids controller.
  prepare: `mkdir -p /etc/containers
${writeFile(
  "/etc/containers/containers.conf",
  "[containers]",
  'default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]',
  "pids_limit = 0",
)}`,
  install: `cd $(mktemp -d); mkdir -p web/bin web/www/cgi-bin db/bin
    cp /bin/busybox web/bin; ln -s busybox web/bin/sh
    ${cgi("add", 'printf "RPUSH records $QUERY_STRING\\r\\nQUIT\\r\\n" | busybox nc db 6379')}
    ${cgi("list", 'printf "LRANGE records 0 -1\\r\\nQUIT\\r\\n" | busybox nc db 6379')}
    ${cgi("title", 'echo $TITLE; printf "PING\\r\\nQUIT\\r\\n" | busybox nc db 6379')}
    chmod +x web/www/cgi-bin/*
    # Debian's redis-server is a link to this program.
    cp /usr/bin/redis-check-rdb db/bin/redis-server
    cp --parents $(ldd db/bin/redis-server | grep -o '/\\S*') db
    for image in web db; do tar -C $image -c . | podman import - localhost/shop-$image; done
    ${writeFile(
      "/etc/systemd/system/shop.service",
      "[Unit]",
      "After=network.target",
      "RequiresMountsFor=/var/lib/containers",
      "[Service]",
      "Type=oneshot",
      "RemainAfterExit=yes",
      `WorkingDirectory=${PROJECT}`,
      "ExecStart=/usr/bin/podman-compose up -d",
      "ExecStop=/usr/bin/podman-compose down",
      "[Install]",
      "WantedBy=multi-user.target",
    )}
    systemctl daemon-reload`,
  setUp: `mkdir ${PROJECT}; echo TITLE=$SETTING >${PROJECT}/.env
    ${writeFile(
      `${PROJECT}/compose.yaml`,
      "services:",
      "  db:",
      "    image: localhost/shop-db",
      "    command: /bin/redis-server --dir /data --appendonly yes --appendfsync always --protected-mode no",
      "    volumes: ['data:/data']",
      "  web:",
      "    image: localhost/shop-web",
      "    command: /bin/busybox httpd -f -p 8080 -h /www",
      "    stop_signal: SIGKILL",
      "    env_file: .env",
      "    ports: ['8080:8080']",
      "    depends_on: [db]",
      "volumes:",
      "  data:",
    )}
    systemctl enable --now shop`,
  units: ["shop"],
  processes: [/^\S*redis-server /, /^\S*busybox httpd /],
  write: `${get("add?$RECORD")} | grep '^:'`,
  read: `${get("list")} | grep -o '^[0-9]\\+'`,
  // The containers answer before the start has ended, and systemd skips ExecStop= for a starting unit.
  change: `sed -i s/^TITLE=.*/TITLE=$SETTING/ ${PROJECT}/.env
    systemctl start shop; systemctl restart shop`,
  verify: `${get("title")} | tr -d '\\r\\n' | grep "^$SETTING+PONG"`,
  keeps: "acknowledged",
};
