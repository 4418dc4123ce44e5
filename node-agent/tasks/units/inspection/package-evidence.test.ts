import { expect, test } from "vitest";
import { PackageIndex } from "../../system/package-index.ts";
import { pluginsOf, servedPackages } from "./package-evidence.ts";

const LIBRARY = "/usr/lib/apache2/modules/libphp8.2.so";
const index = new PackageIndex(`installed apache2 1 apache2
 /etc/apache2
installed libapache2-mod-php8.2 1 php8.2
 /etc/apache2
 /etc/php
 ${LIBRARY}
installed php8.2-fpm 1 php8.2
 /etc/php
installed php7.4-fpm 1 php7.4
 /etc/php
installed php-common 1 php-defaults
 /etc/php
 /lib/systemd/system/phpsessionclean.timer
installed certbot 1 python-certbot
 /etc/letsencrypt
installed munin 1 munin
 /etc/apache2
`);
const pluginsBeside = (service: string) =>
  pluginsOf(index, index.packages.slice(0, 1), [LIBRARY], ({ name }) => name === service);

test.each(["php8.2-fpm", "php7.4-fpm"])("PHP's configuration is shared with %s", (service) => {
  expect(pluginsBeside(service)).toEqual({ plugins: [], sharedPaths: ["/etc/php"] });
});

test.each(["munin", "php-common"])("PHP belongs to Apache while %s runs a job", (service) => {
  expect(pluginsBeside(service)).toEqual({ plugins: [index.packages[1]], sharedPaths: [] });
});

test.each([
  ["/etc/letsencrypt", "linked", ["certbot"]],
  ["/etc/letsencrypt", "named", []],
  ["/etc/php", "linked", []],
] as const)("%s, which is %s, adds the packages %j", (path, source, expected) => {
  const list = [{ path, source, type: "directory", by: "nginx", fileSystem: "ext4" } as const];
  expect(servedPackages(index, { list }).map(({ name }) => name)).toEqual(expected);
});
