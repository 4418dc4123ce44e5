import { type Application, writeFile } from "../application.ts";

const query = (text: string): string =>
  `timeout 10 mariadb -h $ADDRESS -u shop -pshop -N shop -e "${text}"`;
const CONFIGURE = writeFile(
  "/etc/mysql/mariadb.conf.d/90-site.cnf",
  "[mysqld]",
  "bind-address=0.0.0.0",
  "skip-name-resolve",
  "init-slave=$SETTING",
);

/** Gets its ready template, whose checks the other node's default configuration would fail. */
export const mariadb: Application = {
  isMinimal: true,
  packages: ["mariadb-server"],
  clientPackages: ["mariadb-client"],
  setUp: `mariadb -e "CREATE DATABASE shop; CREATE TABLE shop.records (id INT);
      GRANT ALL ON shop.* TO shop IDENTIFIED BY 'shop'"
    ${CONFIGURE}
    systemctl restart mariadb`,
  units: ["mariadb"],
  readyConfiguration: "/etc/mysql",
  processes: [/^\S*mariadbd/],
  write: query("INSERT INTO records VALUES ($RECORD)"),
  read: query("SELECT id FROM records"),
  change: `${CONFIGURE}
    mariadb -e "SET GLOBAL init_slave = '$SETTING'"`,
  verify: `${query("SELECT @@init_slave")} | grep -x $SETTING`,
  keeps: "acknowledged",
};
