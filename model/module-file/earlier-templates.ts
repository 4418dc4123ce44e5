/**
 * Recognizes the templates of earlier releases by their contents. `conf/template` would not do:
 * an unedited export lacks it, and an edited copy of a node's folder has it.
 */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { EarlierTemplate } from "../contract/jobs/upgrades.ts";
import type { ModuleFiles } from "./module-files.ts";
import { isEditedAfterValues, sourceOf, VALUES_PATH } from "./module-parameters.ts";
import { SECRETS_PATH } from "./secrets-file.ts";
import { TEMPLATE_PATH } from "./templates.ts";

const COMMON_PATH = "bin/units.sh";

type Release = {
  readonly release: string;
  /** The digest of {@link COMMON_PATH}, if a later release has changed that file. */
  readonly common?: string;
  /** The digests of the templates that a later release has changed. */
  readonly templates: Readonly<Record<string, string>>;
};

/** install-template.test.ts prints the digests that are missing here. */
const RELEASES: readonly Release[] = [
  {
    release: "0.2.0",
    common: "65d84bd4018d93c5",
    templates: {
      mirror: "2f65b9b8d2a641c9",
      farm: "edbc6eb9bcafe4d6",
      postgresql: "9f1f6879a9e4b7ea",
      mariadb: "f2c54d5453cfebe3",
      redis: "61ceea41df54bd40",
      apache: "742ef52ef81e8cb5",
      nginx: "894fe5954a89ba6d",
      podman: "a017f39ee4280de6",
      qemu: "3f571d2951a2ce90",
      sqlserver: "5bab0dfd0a27a6c2",
    },
  },
  {
    release: "0.3.0",
    common: "8784be50d1c29c86",
    templates: {
      mirror: "22d00c66afb1460f",
      farm: "8d8336d7c0cbd02a",
      postgresql: "ac7d0e457078f0cc",
      mariadb: "7d46a213d58831b0",
      redis: "d7e6a9867e371c04",
      apache: "332f942f9574961a",
      nginx: "fef3084c6613482d",
      podman: "448b8778be8b7610",
      qemu: "b2b280a30c1b9742",
      sqlserver: "2cee8975130b4ec5",
    },
  },
  {
    release: "0.4.0",
    common: "4d92152cc8f0993b",
    templates: {
      mirror: "ceaabea32de78e4a",
      farm: "d82e7bdc5fff4a86",
      postgresql: "fa52428ea2d0d569",
      mariadb: "f7c5c1ba36b0e519",
      redis: "7f7868b00e5959a4",
      apache: "72f3998fccf59a1c",
      nginx: "b29c06c1a35d9b83",
      podman: "67d9ed642fef51c2",
      qemu: "c48e377f50fa6efa",
      sqlserver: "468e3ad58793acbb",
    },
  },
  {
    release: "0.5.0",
    common: "149fd01c8677ef25",
    templates: {
      mirror: "a8e803bc851fecdb",
      farm: "9a856be22f000906",
      postgresql: "18481bde2970c4a9",
      mariadb: "5937e26fd483a376",
      redis: "984029436c66c929",
      apache: "393eaa5a1dc6ca21",
      nginx: "213d974a4d203a45",
      podman: "2539342a43e490fa",
      qemu: "a9a591cc3169f3fc",
      sqlserver: "3cacb718aa31925d",
    },
  },
  {
    release: "0.6.0",
    common: "e7625cf15b18bb91",
    templates: {
      mirror: "f9c70971808ead83",
      farm: "e3c3cb55a46aebcd",
      apache: "a520554002dfe127",
      nginx: "995edf72de26364e",
      podman: "a1bb5c4dfd25ce51",
      machine: "5bb17edcba7ebb85",
      postgresql: "ae8862439fb01e3c",
      mariadb: "45a3f3377fc34665",
      redis: "a9cefbf9fc813ab9",
      qemu: "c68ac71e78987006",
      sqlserver: "baad958722441f37",
    },
  },
];

/** Covers a module's files without its values. */
export function sourceDigest(files: ModuleFiles): string {
  const entries = sourceOf(files)
    .filter(({ path }) => ![VALUES_PATH, SECRETS_PATH, TEMPLATE_PATH].includes(path))
    .map(({ path, bytes }) => [path, Buffer.from(bytes).toString("base64")]);
  return createHash("sha256").update(JSON.stringify(entries.sort())).digest("hex").slice(0, 16);
}

/** Undefined for a current template, and for a module that was written by hand. */
export function earlierTemplateOf(
  files: ModuleFiles,
  moduleId: string,
): EarlierTemplate | undefined {
  const commonFiles = files.filter(({ path }) => path === COMMON_PATH);
  // A vendor's module may hold large programs, which need no digest.
  const isSmall = files.every(({ bytes }) => bytes.length < 1_048_576);
  const [digest, commonDigest] = [isSmall && sourceDigest(files), sourceDigest(commonFiles)];
  for (const { release, templates } of RELEASES) {
    const name = Object.keys(templates).find((key) => templates[key] === digest);
    if (name !== undefined)
      return { name: isEditedAfterValues(files, moduleId) ? null : name, release };
  }
  const base = RELEASES.find(({ common }) => common === commonDigest);
  return base && { name: null, release: base.release };
}
