/** A vendor's apt repository on `control`, with versions of the package `shop`. */
import type { Site } from "../../../site/site.ts";

const FOLDER = "/srv/repository/vendor";
const REACHES_NETWORK = "bash -c 'exec 3<>/dev/tcp/10.77.0.10/8000'";

/** What a version's service runs first, and whether its installation restarts that service. */
const KINDS = {
  good: { check: "true", restarts: true },
  /** As a library does, it leaves the old program running. */
  withoutRestart: { check: "true", restarts: false },
  broken: { check: "echo bad setting; sleep 0.2; false", restarts: true },
  /** A rehearsal has no network. */
  brokenOnline: { check: `! ${REACHES_NETWORK}`, restarts: true },
};

export const VENDOR_SOURCE = `rm -f /etc/apt/sources.list /usr/sbin/policy-rc.d $(grep -rli proxy /etc/apt/apt.conf.d)
  echo 'deb [trusted=yes] http://10.77.0.10:8000/vendor ./' >/etc/apt/sources.list.d/vendor.list; apt-get -q update`;

/** Replaces the earlier version, as a distribution's repository does. */
export async function publish(
  site: Site,
  version: number,
  kind: keyof typeof KINDS = "good",
): Promise<void> {
  const { check, restarts } = KINDS[kind];
  await site.on(
    "control",
    `rm -rf /tmp/shop ${FOLDER}; mkdir -p ${FOLDER} /tmp/shop/{DEBIAN,etc,lib/systemd/system,usr/lib/shop}; cd /tmp/shop
    printf '%s\\n' 'Package: shop' 'Version: ${version}' 'Architecture: all' 'Maintainer: none' 'Description: shop' >DEBIAN/control
    printf '/etc/%s\\n' shop.conf shop.defaults >DEBIAN/conffiles
    echo ${version} | tee etc/shop.conf etc/shop.defaults >usr/lib/shop/version
    cp /bin/sleep usr/lib/shop/shopd
    cat >usr/lib/shop/start <<'END'
${check} && cp /usr/lib/shop/version /run/shop.version && exec /usr/lib/shop/shopd infinity
END
    printf '%s\\n' [Service] 'ExecStart=/bin/sh /usr/lib/shop/start' [Install] WantedBy=multi-user.target >lib/systemd/system/shop.service
    printf '%s\\n' '#!/bin/sh' 'systemctl enable shop' 'systemctl ${restarts ? "restart" : "start"} shop' >DEBIAN/postinst
    chmod +x DEBIAN/postinst; cd ${FOLDER}; dpkg-deb --build /tmp/shop shop_${version}.deb
    describe() { echo "$(sha256sum <$1 | cut -c1-64) $(stat -c %s $1) $1"; }
    { dpkg-deb --field *.deb; describe *.deb | awk '{ print "SHA256: " $1 "\\nSize: " $2 "\\nFilename: " $3 }'; } >Packages
    printf '%s\\n' 'Suite: shop-security' "Date: $(date -Ru)" SHA256: " $(describe Packages)" >Release`,
  );
}
