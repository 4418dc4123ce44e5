import type { Application } from "./application.ts";
import { compose } from "./applications/compose.ts";
import { docker } from "./applications/docker.ts";
import { lamp } from "./applications/lamp.ts";
import { mail } from "./applications/mail.ts";
import { mariadb } from "./applications/mariadb.ts";
import { mosquitto } from "./applications/mosquitto.ts";
import { openldap } from "./applications/openldap.ts";
import { openvpn } from "./applications/openvpn.ts";
import { prometheus } from "./applications/prometheus.ts";
import { rabbitmq } from "./applications/rabbitmq.ts";
import { redis } from "./applications/redis.ts";
import { samba } from "./applications/samba.ts";
import { sftp } from "./applications/sftp.ts";
import { vendorStack } from "./applications/vendor-stack.ts";

export const APPLICATIONS: Readonly<Record<string, Application>> = {
  rabbitmq,
  samba,
  openldap,
  mail,
  mosquitto,
  sftp,
  openvpn,
  prometheus,
  compose,
  docker,
  lamp,
  redis,
  mariadb,
  "vendor-stack": vendorStack,
};
