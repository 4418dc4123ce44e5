/** Ordinary stacks, as their administrators install and update them. Scripts stop at the first error. */
export type Stack = {
  readonly packages: readonly string[];
  readonly install: string;
  /** The client's commands, with `$ADDRESS`. `write` stores `$RECORD`, and `read` prints all records. */
  readonly write: string;
  readonly read: string;
  /** The update needs this package, after which `isUpdated` succeeds on the client. */
  readonly newPackage: string;
  readonly update: string;
  readonly isUpdated: string;
};

export const PM2 = "pm2@7.0.4";

const get = (port: number, path: string): string =>
  `curl -fsS -m 20 "http://$ADDRESS:${port}/${path}"`;
const file = (path: string, text: string): string => `cat >${path} <<'END'\n${text}\nEND`;
const api = (query: string): string => get(80, `mediawiki/api.php?format=json&${query}`);

const mediawiki: Stack = {
  packages: ["mediawiki", "apache2", "libapache2-mod-php", "php-mysql", "mariadb-server"],
  install: `mariadb -e "CREATE DATABASE wiki; GRANT ALL ON wiki.* TO wiki@localhost IDENTIFIED BY 'secret'"
    php /usr/share/mediawiki/maintenance/install.php --quiet --dbname wiki --dbuser wiki --dbpass secret \\
      --scriptpath /mediawiki --confpath /etc/mediawiki --pass a-long-password Notes admin
    echo '$wgRateLimits = [];' >>/etc/mediawiki/LocalSettings.php; systemctl restart apache2`,
  write: `${api("action=edit&title=Record_$RECORD&text=x")} --data-urlencode 'token=+\\' | grep Success`,
  read: `${api("action=query&list=allpages&apprefix=Record&aplimit=500")} | grep -oP 'Record \\K\\d+'`,
  newPackage: "php-luasandbox",
  update: `echo 'wfLoadExtension("Scribunto"); $wgScribuntoDefaultEngine = "luasandbox";' >>/etc/mediawiki/LocalSettings.php
    systemctl restart apache2`,
  isUpdated: `${api("action=query&meta=siteinfo&siprop=extensions")} | grep Scribunto && ${get(80, "mediawiki/index.php/Special:Version")} | grep LuaSandbox`,
};

const program = (
  name: string,
  port: number,
  answer: string,
): string => `mkdir /opt/${name} /var/log/${name}
${file(
  `/opt/${name}/main.py`,
  `import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with open("/opt/${name}/records", "a+") as records:
            print(self.path[1:], file=records, flush=True); os.fsync(records); records.seek(0)
            self.send_response(200); self.end_headers(); self.wfile.write((${answer}).encode())
http.server.HTTPServer(("10.77.0.11", ${port}), Handler).serve_forever()`,
)}
  printf '[program:${name}]\\ncommand=python3 /opt/${name}/main.py\\nstdout_logfile=/var/log/${name}/out.log\\n' >/etc/supervisor/conf.d/${name}.conf
  supervisorctl update`;

/** Its programs listen only on the original node's address. */
const supervisord: Stack = {
  packages: ["supervisor"],
  install: program("tickets", 8081, "records.read()"),
  write: get(8081, "$RECORD"),
  read: get(8081, ""),
  newPackage: "python3-yaml",
  update: program("mailer", 8082, '__import__("yaml").dump({"mailer": 1})'),
  isUpdated: `${get(8082, "")} | grep 'mailer: 1'`,
};

const pm2: Stack = {
  packages: ["nodejs"],
  install: `ln -s /usr/local/lib/node_modules/pm2/bin/pm2 /usr/local/bin/; useradd -m deploy
${file(
  "/home/deploy/app.js",
  `const fs = require("fs"), fd = fs.openSync("/home/deploy/records", "a");
require("http").createServer(({ url }, response) => {
  fs.writeSync(fd, url.slice(1) + "\\n"); fs.fsyncSync(fd);
  response.end(fs.readFileSync("/home/deploy/records"));
}).listen(8083);`,
)}
    runuser -l deploy -c 'pm2 start app.js && pm2 save && pm2 kill' >/dev/null
    pm2 startup systemd -u deploy --hp /home/deploy >/dev/null; systemctl start pm2-deploy`,
  write: get(8083, "$RECORD"),
  read: get(8083, ""),
  newPackage: "node-ms",
  update: `echo 'require("http").createServer((_, response) => response.end(require("ms")(60000))).listen(8084)' >/home/deploy/clock.js
    runuser -l deploy -c 'pm2 start clock.js && pm2 save' >/dev/null`,
  isUpdated: `${get(8084, "")} | grep -x 1m`,
};

const image = (version: number, more = ":"): string => `(cd $(mktemp -d); mkdir -p bin www/cgi-bin
  cp /bin/busybox bin; ln -s busybox bin/sh; ${more}
  printf '%s\\n' '#!/bin/sh' 'echo $QUERY_STRING >>/data/records; busybox sync /data/records /data; echo; busybox cat /data/records' >www/cgi-bin/records
  chmod +x www/cgi-bin/*; tar -c . | docker import - shop:${version})`;

const compose: Stack = {
  packages: ["docker.io", "docker-compose", "busybox-static"],
  install: `${image(1)}; mkdir /opt/shop; cd /opt/shop
${file(
  "docker-compose.yml",
  `version: '3'
services:
  web:
    image: shop:1
    command: /bin/busybox httpd -f -p 80 -h /www
    restart: unless-stopped
    stop_signal: SIGKILL
    ports: ['8085:80']
    volumes: ['data:/data']
volumes:
  data:`,
)}
    docker-compose up -d`,
  write: get(8085, "cgi-bin/records?$RECORD"),
  read: get(8085, "cgi-bin/records"),
  newPackage: "hello",
  update: `${image(2, "hello >www/release")}; cd /opt/shop; sed -i s/shop:1/shop:2/ docker-compose.yml; docker-compose up -d`,
  isUpdated: `${get(8085, "release")} | grep Hello`,
};

export const STACKS: Readonly<Record<string, Stack>> = { mediawiki, supervisord, pm2, compose };
