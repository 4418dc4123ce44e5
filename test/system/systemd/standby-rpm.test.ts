/** The standby of a system with rpm. The nodes run Debian's dnf, and have lost the database of dpkg. */
import { expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { offerToPrimary } from "../../site/apt-repository.ts";
import { followRemedy } from "../../site/remedy.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const PROTECT = "protect notes --vip 10.77.0.50 --yes";
const FOLDER = "/srv/repository/rpms";
const spec = (name: string, release: string, rest: string) =>
  `Name: ${name}\nVersion: 1.0\nRelease: ${release}\nSummary: test\nLicense: MIT\nBuildArch: noarch\nAutoReq: no\n${rest}`;
const notes = (release: string) =>
  spec(
    "notes",
    release,
    `Requires: Notes_Theme
%description
%install
install -d %{buildroot}/var/lib/notes
printf '#!/bin/sh\\necho ${release} >release\\nexec python3 -m http.server 8080\\n' | install -D /dev/stdin %{buildroot}/usr/bin/notes
printf '[Service]\\nWorkingDirectory=/var/lib/notes\\nExecStart=/usr/bin/notes\\n[Install]\\nWantedBy=multi-user.target\\n' |
  install -Dm 644 /dev/stdin %{buildroot}/usr/lib/systemd/system/notes.service
%post
systemctl enable --now notes || true
%files
/usr/bin/notes
/usr/lib/systemd/system/notes.service
/var/lib/notes
`,
  );

const site = useSite();

async function publish(...specs: string[]) {
  for (const text of specs) {
    site.write("control", "/srv/package.spec", text);
    await site.on("control", `rpmbuild -bb --quiet --define '_rpmdir ${FOLDER}' /srv/package.spec`);
  }
  await site.on("control", `createrepo_c -q ${FOLDER}`);
}

test(
  "a version that no repository offers gets a remedy, and protect then installs it",
  EXTRA,
  async () => {
    await offerToPrimary(site, ["dnf", "rpm", "createrepo-c"]);
    const install = (
      names: string,
    ) => `rm -rf /etc/apt/sources.list* /etc/apt/apt.conf.d; mkdir /etc/apt/sources.list.d
    echo 'deb [trusted=yes] http://10.77.0.10:8000 ./' >/etc/apt/sources.list
    apt-get -q update; apt-get install -yqq --no-install-recommends ${names}`;
    await site.on("control", install("rpm createrepo-c"));
    await site.onNodes(`${install("dnf rpm")}
    rm /var/lib/dpkg/status; mkdir -p /etc/rpm /etc/yum.repos.d /etc/dnf/vars
    echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros; echo 9 >/etc/dnf/vars/releasever; rpm --initdb`);
    await publish(
      spec("base", "1", "Provides: /bin/sh\n%description\n%files\n"),
      spec("Notes_Theme", "1", "%description\n%files\n"),
      spec("tool", "1", "%description\n%files\n"),
      notes("9"),
    );
    await site.onNodes("dnf -qy install http://10.77.0.10:8000/rpms/noarch/base-1.0-1.noarch.rpm");
    await site.on(
      "node1",
      `printf '[site]\\nname=site\\nbaseurl=http://10.77.0.10:8000/rpms\\ngpgcheck=0\\n' >/etc/yum.repos.d/site.repo
    dnf -qy install notes tool; systemctl is-active notes`,
    );
    await site.on("control", `rm ${FOLDER}/*/notes-*`);
    await publish(notes("10"));
    const { code, stderr } = await site.tryCli(PROTECT);
    const remedy = /no repository offers notes-1.0-9\. Run (dnf .*?) on node1/.exec(stderr)?.[1];
    expect([code, remedy], stderr).toEqual([1, expect.any(String)]);
    await site.on("node1", `${remedy} -y; systemctl restart notes`);
    expect(await site.cli(`${PROTECT} 2>&1`)).toContain("In a rehearsal on node2, notes started");
    expect(await site.on("node2", "rpm -qa | sort")).toBe(await site.on("node1", "rpm -qa | sort"));
    expect(site.journal("node2")).not.toMatch(/systemd\[1\]: Start\w+ notes/);
  },
);

test("a new release follows with a sync, and serves after a power cut", EXTRA, async () => {
  await publish(notes("11"));
  await site.on("node1", "dnf -qy upgrade --refresh notes; systemctl restart notes");
  await followRemedy(site, /differs from node1: .*notes/);
  await site.powerOff("node1");
  await eventually(() => site.on("client", "curl -fsSm 2 10.77.0.50:8080/release")).toBe("11");
});
