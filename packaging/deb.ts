import { hash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { Header } from "tar";
import { assert } from "#model/shared/assert.ts";
import {
  DESCRIPTION,
  type Entry,
  fileEntry,
  MAINTAINER_SCRIPTS,
  type PackageOptions,
  readScript,
  rootEntries,
  SUMMARY,
  VERSION,
  withParents,
} from "./system-package.ts";

const TAR_BLOCK_BYTES = 512;
export const DEBIAN_ARCHITECTURES = { x64: "amd64", arm64: "arm64" } as const;
const MAINTAINER = `${process.env["DEBFULLNAME"] ?? "Mirrorfarm"} <${process.env["DEBEMAIL"] ?? "packages@mirrorfarm.invalid"}>`;

const COPYRIGHT = `Copyright 2026 The Mirrorfarm project

Mirrorfarm is licensed under the Apache License 2.0:
/usr/share/common-licenses/Apache-2.0
The licences of Node and the bundled libraries are in /opt/mirrorfarm/licenses.
`;

function changelog(date: Date): string {
  return `mirrorfarm (${VERSION}) stable; urgency=medium

  * Release ${VERSION}.

 -- ${MAINTAINER}  ${date.toUTCString().replace("GMT", "+0000")}
`;
}

const control = (architecture: string, bytes: number): string => `Package: mirrorfarm
Version: ${VERSION}
Architecture: ${architecture}
Maintainer: ${MAINTAINER}
Installed-Size: ${Math.ceil(bytes / 1024)}
Depends: nftables (>= 0.9.8), iproute2, systemd (>= 247), libc6 (>= 2.28), libatomic1, libstdc++6, libgcc-s1
Recommends: dbus, fuse3, iputils-ping, e2fsprogs, restic
Suggests: rclone, openssh-client
Section: admin
Priority: optional
Description: ${SUMMARY}
${DESCRIPTION.replace(/^/gm, " ")}
`;

function tarArchive(entries: readonly Entry[], mtime: Date): Buffer {
  const root: Entry = { ...fileEntry("", "", 0o755), type: "Directory" };
  const blocks = [root, ...entries].flatMap(({ path, type, mode, content }) => {
    const data = type === "File" ? content : Buffer.alloc(0);
    const head = Buffer.alloc(TAR_BLOCK_BYTES);
    const needsExtension = new Header({
      type,
      mode,
      mtime,
      size: data.length,
      uid: 0,
      gid: 0,
      uname: "root",
      gname: "root",
      path: type === "Directory" && path !== "" ? `./${path}/` : `./${path}`,
      linkpath: type === "SymbolicLink" ? `${content}` : "",
    }).encode(head);
    assert(!needsExtension, `${path} does not fit a ustar header`);
    return [head, data, Buffer.alloc(-data.length & (TAR_BLOCK_BYTES - 1))];
  });
  return Buffer.concat([...blocks, Buffer.alloc(2 * TAR_BLOCK_BYTES)]);
}

/** The container of a package (deb(5)). */
function arArchive(members: Readonly<Record<string, Buffer>>): Buffer {
  const parts = Object.entries(members).flatMap(([name, data]) => [
    Buffer.from(`${name.padEnd(16)}0           0     0     100644  `),
    Buffer.from(`${String(data.length).padEnd(10)}\`\n`),
    data,
    Buffer.alloc(data.length % 2, "\n"),
  ]);
  return Buffer.concat([Buffer.from("!<arch>\n"), ...parts]);
}

export function buildDeb(options: PackageOptions): Buffer {
  const { installation, architecture, date } = options;
  const entries = withParents([
    ...rootEntries(installation, (path) =>
      path.replace("zsh/site-functions", "zsh/vendor-completions"),
    ),
    fileEntry("usr/share/doc/mirrorfarm/copyright", COPYRIGHT),
    fileEntry("usr/share/doc/mirrorfarm/changelog.gz", gzipSync(changelog(date), { level: 9 })),
    fileEntry("usr/share/lintian/overrides/mirrorfarm", readScript("lintian-overrides")),
  ]);
  const files = entries.filter(({ type }) => type === "File");
  const bytes = files.reduce((sum, { content }) => sum + content.length, 0);
  const checksums = files.map(({ path, content }) => `${hash("md5", content)}  ${path}\n`);
  const conffiles = files.flatMap(({ path }) => (path.startsWith("etc/") ? `/${path}\n` : []));
  const metadata = [
    fileEntry("control", control(DEBIAN_ARCHITECTURES[architecture], bytes)),
    fileEntry("md5sums", checksums.join("")),
    fileEntry("conffiles", conffiles.join("")),
    ...MAINTAINER_SCRIPTS.map((name) => fileEntry(name, readScript(name), 0o755)),
  ];
  return arArchive({
    "debian-binary": Buffer.from("2.0\n"),
    "control.tar.gz": gzipSync(tarArchive(metadata, date)),
    "data.tar.gz": gzipSync(tarArchive(entries, date), { level: options.gzipLevel }),
  });
}
