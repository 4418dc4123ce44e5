import { type Application, writeFile } from "../application.ts";

const PROJECT = "/opt/wiki";
const get = (path: string): string => `curl -fsS -m 10 http://$ADDRESS:8080/${path}`;

const image = (version: number): string => `(cd $(mktemp -d); mkdir -p bin www/cgi-bin
  cp /bin/busybox bin; ln -s busybox bin/sh; echo ${version} >www/release
  printf '%s\\n' '#!/bin/sh' 'echo $QUERY_STRING >>/data/records; busybox sync /data/records /data; echo' >www/cgi-bin/add
  printf '%s\\n' '#!/bin/sh' 'echo; busybox cat /data/records' >www/cgi-bin/list
  chmod +x www/cgi-bin/*; tar -c . | docker import - wiki:${version})`;

/** Docker's own units start a Compose project with a named volume and a bind mount. The release is a new image. */
export const docker: Application = {
  isMinimal: true,
  packages: ["docker.io", "docker-compose", "busybox-static"],
  // Docker's overlay storage cannot live on the node's root, which is an overlay itself.
  mountPoint: "/var/lib/docker",
  setUp: `${image(1)}
    mkdir -p ${PROJECT} /srv/settings; echo $SETTING >/srv/settings/title
    ${writeFile(
      `${PROJECT}/docker-compose.yml`,
      "version: '3'",
      "services:",
      "  web:",
      "    image: wiki:1",
      "    command: /bin/busybox httpd -f -p 80 -h /www",
      "    restart: unless-stopped",
      "    stop_signal: SIGKILL",
      "    ports: ['8080:80']",
      "    volumes: ['data:/data', '/srv/settings:/www/settings:ro']",
      "volumes:",
      "  data:",
    )}
    (cd ${PROJECT}; docker-compose up -d)`,
  units: ["docker"],
  processes: [/^\S*dockerd /, /^\S*busybox httpd /],
  write: get("cgi-bin/add?$RECORD"),
  read: get("cgi-bin/list"),
  change: "echo $SETTING >/srv/settings/title",
  verify: `${get("settings/title")} | grep -x $SETTING`,
  keeps: "acknowledged",
  release: {
    packages: [],
    // The module's checkers poll every 5 s.
    install: `${image(2)}
      started=$(systemctl show -P InvocationID docker); cd ${PROJECT}
      sed -i s/wiki:1/wiki:2/ docker-compose.yml; docker-compose down; sleep 12; docker-compose up -d
      [ $(systemctl show -P InvocationID docker) = $started ]`,
    verify: `${get("release")} | grep -x 2`,
  },
};
