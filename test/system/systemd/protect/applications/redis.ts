import type { Application } from "../application.ts";

const CLIENT = "timeout 10 redis-cli -e -h $ADDRESS";

/** Gets its ready template, whose checks the other node's default configuration would fail. */
export const redis: Application = {
  isMinimal: true,
  packages: ["redis-server"],
  clientPackages: ["redis-tools"],
  setUp: `sed -i 's/^bind .*/bind */; s/^protected-mode .*/protected-mode no/
      s/^appendonly .*/appendonly yes/; s/^appendfsync .*/appendfsync always/' /etc/redis/redis.conf
    echo "masteruser $SETTING" >>/etc/redis/redis.conf
    systemctl restart redis-server`,
  units: ["redis-server"],
  readyConfiguration: "/etc/redis/redis.conf",
  processes: [/^\S*redis-server \*/],
  write: `${CLIENT} SADD records $RECORD`,
  read: `${CLIENT} SMEMBERS records`,
  change: "redis-cli -e CONFIG SET masteruser $SETTING; redis-cli -e CONFIG REWRITE",
  verify: `${CLIENT} CONFIG GET masteruser | grep -x $SETTING`,
  keeps: "acknowledged",
};
