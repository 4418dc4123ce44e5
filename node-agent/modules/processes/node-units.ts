/** The units that a node needs whether or not it serves a module. */
import type { UnitFacts } from "./unit-facts.ts";

export type NodeNeed = { readonly purpose: string; readonly advice: string };

const OWN_UNITS = "list only the application's own units";
const NEEDS: readonly (NodeNeed & { readonly names: RegExp })[] = [
  {
    names: /^(sshd?(@.*)?|dropbear)\.(service|socket)$/,
    purpose: "administrators log in through it",
    advice:
      "run a second instance in a unit of its own (sshd -D -f FILE), with its own host keys and " +
      "ListenAddress set to the virtual IP, and list that unit instead",
  },
  {
    names: /^mirrorfarm(-(server|join|rehearsal|hold@.*))?\.service$/,
    purpose: "it is part of Mirrorfarm",
    advice: OWN_UNITS,
  },
  {
    names:
      /^(networking|network|ifup@.*|ifupdown-.*|NetworkManager(-.*)?|wicked.*|dhcpcd|connman|systemd-(networkd|resolved).*)\.(service|socket)$/,
    purpose: "it configures the node's network",
    advice: "give the module a virtual IP, and list only the application's own units",
  },
  {
    names:
      /^(systemd-(?!nspawn@).*|dbus(-broker)?|polkit|modprobe@.*|(serial-|container-|console-)?getty(@.*)?|user(-runtime-dir)?@.*|cloud-(init.*|config|final))\.\w+$/,
    purpose: "it is part of the operating system",
    advice: OWN_UNITS,
  },
  {
    names:
      /^(default|multi-user|graphical|basic|sysinit|sockets|timers|paths|slices|machines|getty|swap|shutdown|rescue|emergency|rpcbind|cryptsetup|(network|nss|time|local-fs|remote-fs)(-.*)?)\.target$/,
    purpose: "it is a stage of the node's boot",
    advice: OWN_UNITS,
  },
];
const EARLY_BOOT = ["sysinit.target", "local-fs.target", "basic.target"];

export const needByName = (unit: string): NodeNeed | null =>
  NEEDS.find(({ names }) => names.test(unit)) ?? null;

/** Null unless the node itself needs the unit. */
export function nodeNeed(unit: UnitFacts): NodeNeed | null {
  const named = [unit.Id, ...unit.Names].map(needByName).find((need) => need !== null);
  if (named !== undefined) return named;
  const stage = [...unit.WantedBy, ...unit.RequiredBy].find((name) => EARLY_BOOT.includes(name));
  return stage === undefined ? null : { purpose: `it is part of ${stage}`, advice: OWN_UNITS };
}
