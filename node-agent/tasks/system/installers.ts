/** The command lines of apt and dnf. */
import type { NeededPackage } from "#model/contract/protect/standby.ts";
import type { PackageDatabase } from "./package-database.ts";

export type Installer = {
  readonly command: readonly string[];
  /** Fails if any repository is unreachable. */
  readonly update: readonly string[];
  /** Removes no package. */
  readonly install: readonly string[];
  readonly downloadOnly: string;
  /** A whole command, which takes names. */
  readonly listOffers: readonly [string, ...string[]];
  /** Matches a name and a version in its output. */
  readonly offer: RegExp;
  /** For an operator; it takes names. */
  readonly upgrade: string;
  pin(one: NeededPackage): string;
};

const SKIP_UNREACHABLE = "--setopt=*.skip_if_unavailable=1";

export const INSTALLERS: Readonly<Record<PackageDatabase["installer"], Installer>> = {
  "apt-get": {
    command: [
      ...["apt-get", "-qy", "-oDPkg::Lock::Timeout=600"],
      ...["-oDpkg::Options::=--force-confold", "-oDpkg::Use-Pty=0"],
    ],
    update: ["update", "--error-on=any"],
    install: ["install", "--no-install-recommends", "--no-remove"],
    downloadOnly: "--download-only",
    listOffers: ["apt-cache", "madison"],
    offer: /^\s*(\S+) \|\s*(\S+) \|.* Packages$/gmu,
    upgrade: "apt-get update && apt-get install --only-upgrade",
    pin: ({ name, version }) => `${name}=${version}`,
  },
  dnf: {
    command: ["dnf", "-y"],
    update: ["makecache", "--refresh"],
    install: [SKIP_UNREACHABLE, "--setopt=install_weak_deps=0", "--setopt=obsoletes=0", "install"],
    downloadOnly: "--downloadonly",
    listOffers: [
      "dnf",
      "-qy",
      SKIP_UNREACHABLE,
      "repoquery",
      "--qf",
      "%{name} %{version}-%{release}\n",
    ],
    offer: /^(\S+) (\S+)$/gmu,
    upgrade: "dnf upgrade --refresh",
    pin: ({ name, version }) => `${name}-${version}`,
  },
};
