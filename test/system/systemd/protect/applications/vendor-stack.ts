import { type Application, writeFile } from "../application.ts";

const get = (path: string): string => `curl -fsS -m 10 http://$ADDRESS:8000/${path}`;
const SET_TITLE = "echo $SETTING >/etc/acme/title";

const release = (
  version: number,
  imports: string,
): string => `mkdir -p /opt/acme/releases/${version}
${writeFile(
  `/opt/acme/releases/${version}/acme`,
  "#!/usr/bin/python3",
  `import http.server, os, ${imports}`,
  'log = open("/var/log/acme/acme.log", "a")',
  "class Handler(http.server.BaseHTTPRequestHandler):",
  "  def do_GET(self):",
  '    db = psycopg2.connect("dbname=acme"); db.autocommit = True; sql = db.cursor()',
  '    if self.path.startswith("/add/"): sql.execute("INSERT INTO records VALUES (%s)", [self.path[5:]])',
  '    sql.execute("SELECT id FROM records"); text = " ".join(str(id) for id, in sql); db.close()',
  '    if self.path == "/title": text = open("/etc/acme/title").read()',
  `    if self.path == "/release": text = "${version} " + os.environ.get("EDITION", "")`,
  "    self.send_response(200); self.end_headers(); self.wfile.write(text.encode())",
  'http.server.HTTPServer(("127.0.0.1", 9000), Handler).serve_forever()',
)}
chmod +x /opt/acme/releases/${version}/acme; ln -sfn releases/${version} /opt/acme/current`;

/** A program in /opt behind nginx, with PostgreSQL. The release moves a link, needs a library and edits the unit. */
export const vendorStack: Application = {
  isMinimal: true,
  packages: [
    "nginx-core",
    "libnginx-mod-http-auth-pam",
    "postgresql",
    "python3",
    "python3-psycopg2",
  ],
  setUp: `useradd --system acme; useradd --create-home visitor
    install -d -o acme /var/log/acme; mkdir /etc/acme /var/log/nginx/acme; ${SET_TITLE}
    runuser -u postgres -- psql -c 'CREATE USER acme' -c 'CREATE DATABASE acme OWNER acme'
    runuser -u acme -- psql -c 'CREATE TABLE records (id int)'
    ${release(1, "psycopg2")}
    ${writeFile(
      "/etc/systemd/system/acme.service",
      "[Unit]",
      "After=postgresql.service",
      "[Service]",
      "User=acme",
      "WorkingDirectory=/opt/acme/current",
      "ExecStart=/opt/acme/current/acme",
      "[Install]",
      "WantedBy=multi-user.target",
    )}
    ${writeFile(
      "/etc/nginx/conf.d/acme.conf",
      "server { listen 8000; access_log /var/log/nginx/acme/access.log; location / { proxy_pass http://127.0.0.1:9000; } }",
    )}
    ${writeFile(
      "/etc/systemd/system/worker.service",
      "[Service]",
      // It fails until nginx has run for a while.
      'ExecStart=/bin/sh -c "find /run/nginx.pid -mmin +0.13 | grep . && exec sleep infinity"',
      "Restart=always",
      "RestartSec=3",
      "[Install]",
      "WantedBy=multi-user.target",
    )}
    systemctl enable --now acme worker; systemctl restart nginx`,
  units: ["postgresql", "acme", "nginx", "worker"],
  processes: [/^nginx: master/, /bin\/postgres -D/, /current\/acme/],
  notReplicated: "/home/visitor",
  isTuned: "runuser -u postgres -- psql -Atc 'SHOW max_wal_size' | grep -x 240MB",
  write: get("add/$RECORD"),
  read: get("records"),
  change: SET_TITLE,
  verify: `${get("title")} | grep -x $SETTING`,
  keeps: "acknowledged",
  release: {
    packages: ["python3-yaml"],
    install: `${release(2, "psycopg2, yaml")}
      printf '[Service]\\nEnvironment=EDITION=pro\\n' >/etc/systemd/system/acme.service.d/override.conf
      systemctl daemon-reload; systemctl restart acme`,
    verify: `${get("release")} | grep -x '2 pro'`,
  },
};
