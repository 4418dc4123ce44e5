import { type Application, writeFile } from "../application.ts";

const SITE = "/var/www/shop";
const get = (query: string): string => `curl -fsS -m 10 "http://$ADDRESS/?${query}"`;
const SET_TITLE = `echo $SETTING >${SITE}/title`;

/** Apache with PHP, and MariaDB on loopback. The release needs another PHP extension. */
export const lamp: Application = {
  isMinimal: true,
  packages: ["apache2", "libapache2-mod-php", "php-mysql", "php-cli", "mariadb-server", "cron"],
  setUp: `mkdir ${SITE} /var/log/apache2/shop; ${SET_TITLE}
    mariadb -e "CREATE DATABASE shop; CREATE TABLE shop.records (id INT);
      GRANT ALL ON shop.* TO shop@localhost IDENTIFIED BY 'shop'"
    ${writeFile(
      `${SITE}/index.php`,
      '<?php \\$db = new mysqli("localhost", "shop", "shop", "shop");',
      'if (isset(\\$_GET["add"])) \\$db->query("INSERT INTO records VALUES (" . (int) \\$_GET["add"] . ")");',
      'if (isset(\\$_GET["title"])) ini_get("post_max_size") == "64M" && readfile(__DIR__ . "/title");',
      'else foreach (\\$db->query("SELECT id FROM records") as \\$row) echo \\$row["id"], "\\n";',
    )}
    ${writeFile(
      "/etc/apache2/sites-available/000-default.conf",
      "<VirtualHost *:80>",
      `DocumentRoot ${SITE}`,
      "ErrorLog /var/log/apache2/shop/error.log",
      "</VirtualHost>",
    )}
    sed -i 's/^post_max_size.*/post_max_size = 64M/' /etc/php/*/apache2/php.ini
    echo '* * * * * php ${SITE}/index.php >/dev/null' | crontab -u www-data -
    systemctl restart apache2`,
  units: ["mariadb", "apache2"],
  processes: [/^\S*apache2 /, /^\S*mariadbd/],
  nodeUnits: ["cron"],
  write: get("add=$RECORD"),
  read: get(""),
  change: SET_TITLE,
  verify: `${get("title")} | grep -x $SETTING`,
  keeps: "acknowledged",
  release: {
    packages: ["php-mbstring"],
    install: `echo '<?php echo mb_strtoupper("two");' >${SITE}/release.php; systemctl restart apache2`,
    verify: "curl -fsS -m 10 http://$ADDRESS/release.php | grep TWO",
  },
};
