/**
 * The variables of `<user>` that Mirrorfarm itself reads. Unlike a new attribute, a new variable is
 * accepted by earlier releases. Validation and docs/reference/modules.md follow from this table.
 */
import { ok } from "../../shared/result.ts";
import { whyNotOnePath } from "../directory.ts";
import { splitList } from "../parameters/declarations.ts";
import { ABSOLUTE_PATH, ON_OFF, oneOf, PORTS, type ValueType } from "../value-type.ts";
import { defaulted, optional } from "./element.ts";

/** Every `Attribute` is a `Setting`. */
export type Setting<T> = {
  readonly type: Pick<ValueType<T>, "description" | "parse">;
  readonly description: string;
  readonly defaultText: string | null;
  absent(): T;
  /** For a list, whose other items stay in effect. `replicated` are the module's paths. */
  whyNotItem?(item: string, replicated: readonly string[]): string | null;
};
type List = Setting<readonly string[]>;

const list = (items: string, split: (text: string) => string[], description: string): List => ({
  type: { description: `comma-separated ${items}`, parse: (text) => ok(split(text)) },
  description,
  defaultText: null,
  absent: () => [],
});

const splitPaths = (text: string): string[] =>
  splitList(text)
    .filter((path) => path.startsWith("/"))
    .map((path) => path.replace(/(?<=.)\/+$/u, ""));

/** `whyNot` checks each path that has no `<replicated>`. */
const paths = (
  description: string,
  whyNot: (path: string) => string | null = () => null,
): List => ({
  ...list("absolute paths", splitPaths, description),
  whyNotItem(item, replicated) {
    const [path] = splitPaths(item);
    if (path === undefined) return "is not absolute: it must begin with /";
    return replicated.includes(path) ? null : (whyNotOnePath(path) ?? whyNot(path));
  },
});

export const SETTINGS = {
  SERVICES: list("names", splitList, "The application's systemd units or Windows services."),
  SERVICE_PORTS: optional(
    PORTS,
    "The TCP ports that are [probed](../guides/alerts.md#service-probes). Default: those of <service ports>.",
  ),
  READY_PROTOCOL: optional(
    oneOf("postgresql", "redis"),
    "The agent [asks the server](scripts.md#checks-without-a-program) itself, and runs the command checker ready only if that fails.",
  ),
  PROBE_SWITCHOVER: defaulted(ON_OFF, "off", "A mirror switches over if a probe keeps failing."),
  APPLICATION_USERS: list(
    "user names or ids",
    (text) => text.split(/[\s,]+/u),
    "Accounts that may read the module's files, besides those that its scripts switch to.",
  ),
  VHOST_UNITS: defaulted(
    ON_OFF,
    "off",
    "The units get the [host name](units.md#host-name) of <vhost>.",
  ),
  SEND_FROM_VIP: defaulted(
    ON_OFF,
    "off",
    "A one_side virtual IP is the application's [source address](units.md#source-address).",
  ),
  REPLICATED_FILES: paths(
    "The replicated paths that are [single files](durability.md#single-files), even if they exist on neither node.",
    () => "has no <replicated>, so it is not replicated",
  ),
  MOUNTED_FILES: paths(
    "The single files that the application [writes in place](durability.md#files-that-are-written-in-place), which are mounted while it runs.",
    () => "has no <replicated>, so it is not replicated",
  ),
  REBUILT_DIRECTORIES: paths(
    "The replicated paths that the module's scripts restore on a replacement machine.",
  ),
  MACHINE_IMAGE: optional(
    ABSOLUTE_PATH,
    "The disk of a [machine](machines.md), which is a file in a replicated directory.",
  ),
  MACHINE_LINK: optional(
    oneOf("auto", "routed", "masquerade", "translated"),
    "The agent runs the machine, and [connects it](machines.md#network) in this way.",
  ),
  PATH_WATCH: defaulted(
    oneOf("alert", "warn", "off"),
    "warn",
    "How the [path watch](../guides/standby.md#the-path-watch) reports its findings.",
  ),
  IGNORED_PATHS: paths("Files and directories that the path watch ignores.", (path) =>
    path.includes("*") ? "has a wildcard: name the directory instead" : null,
  ),
  LOGIN_USERS: defaulted(
    ON_OFF,
    "off",
    "Reports [system passwords](../guides/standby.md#login-users) that differ between the nodes.",
  ),
  START_CHECK_ON_CHANGE: defaulted(
    ON_OFF,
    "off",
    "With STANDBY_SYNC, the [start check](scripts.md#start-check) is repeated only after a file has changed.",
  ),
  WATCH_CONTAINERS: defaulted(
    ON_OFF,
    "on",
    "A [container](units.md#containers) that stops fails the checker of its unit.",
  ),
  STANDBY_SYNC: defaulted(
    ON_OFF,
    "off",
    "The standby is [compared](../guides/standby.md) with the serving node, and the application's cron jobs and login users follow it.",
  ),
  REHEARSAL: defaulted(
    oneOf("on", "off", "never"),
    "off",
    "The secondary [rehearses](../guides/standby.md#rehearse-a-module) weekly, after a change and during a patch. Use never if the application cannot start without another server.",
  ),
};
export type SettingName = keyof typeof SETTINGS;
