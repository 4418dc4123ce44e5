/** Decides which of an application's file accesses matter for a failover, and groups them. */
import { isInside } from "../../module/directory.ts";
import {
  CONTAINER_LAYER,
  CONTAINER_VOLUME,
  classifyPath,
  isSystemDirectory,
  parentOf,
  prefixesOf,
} from "../../protect/classify-path.ts";
import { rootOf } from "../plan/select-paths.ts";

/**
 * Stricter than the plan, which may replicate too much at little cost: a false alert has to be
 * silenced by an operator.
 */
const INCIDENTAL = [
  /\/\.?(?:logs?|te?mp|caches?|run|locks?|pids?)(?:\/|$)/iu,
  /[._-]log[._-]\d{4}-?\d\d[^/]*$|\d{4}-?\d\d-?\d\d[^/]*\.log(?:\.gz)?$/u,
  /\.(?:out|err|temp|cache|pyc)$|\/core(?:\.\d+)?$/u,
  /\/\.(?:\w*history|lesshst|viminfo|wget-hsts|rnd|Xauthority)$/u,
  /^\/var\/lib\/(?:sudo|pam|faillock|lastlog|wtmpdb)\//u,
  // Each node generates these for itself.
  /^\/etc\/(?:mailname|hostid|machine-info|adjtime|krb5\.keytab|sysconfig\/network)$/u,
  /\/(?:ssl-cert-snakeoil|localhost)\.(?:pem|key|crt)$/u,
];
/** The records of a rootless container engine, or of one with its storage on another disk. */
const CONTAINER_ENGINE =
  /\/containers\/storage\/|\/\.(?:config|local\/share)\/(?:containers|cni)\//u;
/** Outside /etc, the name is the only sign that a file is configuration. */
const CONFIGURATION_NAME =
  /(?:\.(?:conf|cfg|cf|cnf|ini|ya?ml|toml|properties|env|xml|json|pem|key|crt)|config)$/u;
/** Holds programs or a user's other files beside the application's data. */
const MIXED_DIRECTORY = /^\/(?:opt|home|usr\/local)\/[^/]+$/u;

/** The upper directory of a container's overlay, for Podman, Docker and containerd. */
const UPPER_DIRECTORY = /^.*?\/(?:overlay2?\/[\da-f]{64}\/diff|snapshots\/\d+\/fs)(?=\/)/u;
const ACCOUNTS = /^\/etc\/(?:passwd|group|shadow)$/u;

/** The name that a file in a container's own layer has in the container; null for other files. */
export function pathInContainer(path: string): string | null {
  const upper = UPPER_DIRECTORY.exec(path)?.[0];
  return upper === undefined ? null : path.slice(upper.length);
}

/** `state`: lost in a failover. `configuration`: matters if the standby's version differs. */
export function classifyAccess(path: string, isWrite: boolean): "state" | "configuration" | null {
  const inContainer = pathInContainer(path);
  if (inContainer !== null) return isWrite ? classifyAccess(inContainer, true) : null;
  const { kind, reason } = classifyPath(path);
  // No module can replicate these, but a failover loses what the application writes there.
  const isStranded = (kind === "program" && !CONTAINER_LAYER.test(path)) || ACCOUNTS.test(path);
  if (reason !== undefined && !(isWrite && isStranded)) return null;
  const volume = CONTAINER_VOLUME.exec(path)?.[0];
  if (volume === undefined && CONTAINER_ENGINE.test(path)) return null;
  const name = path.slice(volume?.length ?? 0);
  if (INCIDENTAL.some((pattern) => pattern.test(name))) return null;
  if (isWrite) return "state";
  return kind === "configuration" || CONFIGURATION_NAME.test(path) ? "configuration" : null;
}

/**
 * The path to add for a file: the directory that a plan would select, narrowed until it contains
 * none of the replicated or ignored paths in `covered`.
 */
export function groupOf(file: string, covered: readonly string[]): string {
  const inContainer = pathInContainer(file);
  if (inContainer !== null) return file.slice(0, -inContainer.length) + groupOf(inContainer, []);
  const sighting = { path: file, type: "file", source: "written", by: "", fileSystem: "" } as const;
  const root = rootOf(sighting, { ownership: {}, loginUsers: [] }).path;
  const isSuitable = (directory: string): boolean =>
    isInside(directory, root) &&
    !isSystemDirectory(directory) &&
    (!MIXED_DIRECTORY.test(directory) || directory === parentOf(file)) &&
    !covered.some((path) => isInside(path, directory));
  return prefixesOf(file).find(isSuitable) ?? file;
}
