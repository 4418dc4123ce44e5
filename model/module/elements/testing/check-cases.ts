import type { ModuleConfig } from "../../config.ts";
import { type ElementCase, optionalCase, requiredCase } from "./case.ts";

const inMirror = (inner: string) =>
  `<safe><service mode="mirror"><heart><heartbeat name="net"/></heart>\n${inner}</service></safe>`;
const inCheck = (inner: string) => inMirror(`<check>${inner}</check>`);
const pick = ({ checks }: ModuleConfig) => checks[0];
const interval = optionalCase("intervalMs", "3", 3000, 10_000);
const timeout = optionalCase("timeoutMs", "2", 2000, 5000);
const ident = requiredCase("ident", "other_1", "other_1");
const WHEN = ' when="prim"';
const threshold = {
  ident,
  interval,
  timeout,
  when: requiredCase("when", "second", "second"),
  action: optionalCase("action", "stop", "stop", "restart"),
  failures: optionalCase("failures", "5", 5, 3),
};

export const CHECK_CASES: Readonly<Record<string, ElementCase<ModuleConfig>>> = {
  "safe/service/check": {
    wrap: (attributes) => inMirror(`<check${attributes}/>`),
    base: {},
    pick: ({ checks }) => ({ checks }),
    attributes: {},
  },
  "safe/service/check/tcp": {
    wrap: (attributes) => inCheck(`<tcp${attributes}><to addr="127.0.0.1" port="80"/></tcp>`),
    base: { ident: "x", when: "prim" },
    pick,
    attributes: {
      ident,
      when: requiredCase("when", "second", "second"),
      action: optionalCase("action", "stopstart", "stopstart", "restart"),
    },
  },
  "safe/service/check/tcp/to": {
    wrap: (attributes) => inCheck(`<tcp ident="x"${WHEN}><to${attributes}/></tcp>`),
    base: { addr: "127.0.0.1", port: "80" },
    pick,
    attributes: {
      addr: requiredCase("addr", "db.example", "db.example"),
      port: requiredCase("port", "5432", 5432),
      interval,
      timeout,
    },
  },
  "safe/service/check/ping": {
    wrap: (attributes) => inCheck(`<ping${attributes}><to addr="192.0.2.1"/></ping>`),
    base: { ident: "x" },
    pick,
    attributes: {
      ident,
      when: optionalCase("when", "prim", "prim", "pre"),
      action: optionalCase("action", "noaction", "noaction", "wait"),
    },
  },
  "safe/service/check/ping/to": {
    wrap: (attributes) => inCheck(`<ping ident="x"><to${attributes}/></ping>`),
    base: { addr: "192.0.2.1" },
    pick,
    attributes: { addr: requiredCase("addr", "::1", "::1"), interval, timeout },
  },
  "safe/service/check/http": {
    wrap: (attributes) => inCheck(`<http${attributes}/>`),
    base: { ident: "x", when: "prim", url: "http://127.0.0.1" },
    pick,
    attributes: {
      ...threshold,
      url: requiredCase("url", "https://[::1]:8443/a?b", "https://[::1]:8443/a?b"),
      status: optionalCase("status", "401", 401, null),
      contains: optionalCase("contains", "ok", "ok", null),
      verify: optionalCase("verify", "off", false, true),
    },
  },
  "safe/service/check/command": {
    wrap: (attributes) => inCheck(`<command${attributes}/>`),
    base: { ident: "x", when: "prim", exec: "x" },
    pick,
    attributes: {
      ...threshold,
      exec: requiredCase("exec", "/bin/true", "/bin/true"),
      arg: optionalCase("arg", "-q", "-q", null),
    },
  },
  "safe/service/check/disk": {
    wrap: (attributes) => inCheck(`<disk${attributes}/>`),
    base: { ident: "x", when: "prim", path: "/" },
    pick,
    attributes: {
      ...threshold,
      action: optionalCase("action", "stop", "stop", "noaction"),
      path: requiredCase("path", "/srv", "/srv"),
      minfree: optionalCase("minFreePercent", "5", 5, 10),
    },
  },
  "safe/service/check/custom": {
    wrap: (attributes) => inCheck(`<custom${attributes}/>`),
    base: { ident: "x", when: "pre", exec: "checker" },
    pick,
    attributes: {
      ident,
      when: requiredCase("when", "both", "both"),
      exec: requiredCase("exec", "bin/look.sh", "bin/look.sh"),
      arg: optionalCase("arg", "-p 80", "-p 80", null),
      action: optionalCase("action", "wait", "wait", "noaction"),
    },
  },
  "safe/service/check/intf": {
    wrap: (attributes) => inCheck(`<intf${attributes}><to local_addr="192.0.2.1"/></intf>`),
    base: { ident: "x" },
    pick,
    attributes: { ident, when: optionalCase("when", "pre", "pre", "pre") },
  },
  "safe/service/check/intf/to": {
    wrap: (attributes) => inCheck(`<intf ident="x"><to${attributes}/></intf>`),
    base: { local_addr: "192.0.2.1" },
    pick,
    attributes: { local_addr: requiredCase("localAddr", "192.0.2.9", "192.0.2.9") },
  },
  "safe/service/check/ip": {
    wrap: (attributes) => inCheck(`<ip${attributes}><to addr="192.0.2.50"/></ip>`),
    base: { ident: "x" },
    pick,
    attributes: { ident, when: optionalCase("when", "prim", "prim", "prim") },
  },
  "safe/service/check/ip/to": {
    wrap: (attributes) => inCheck(`<ip ident="x"><to${attributes}/></ip>`),
    base: { addr: "192.0.2.50" },
    pick,
    attributes: { addr: requiredCase("addr", "192.0.2.51", "192.0.2.51"), interval },
  },
  "safe/service/check/module": {
    wrap: (attributes) => inCheck(`<module${attributes}/>`),
    base: { name: "db" },
    pick,
    attributes: {
      name: requiredCase("name", "store", "store"),
      ident: optionalCase("ident", "the_db", "the_db", "db_127.0.0.1"),
    },
  },
  "safe/service/check/module/to": {
    wrap: (attributes) => inCheck(`<module name="db"><to${attributes}/></module>`),
    base: {},
    pick,
    attributes: {
      addr: optionalCase("addr", "192.0.2.8", "192.0.2.8", "127.0.0.1"),
      port: optionalCase("port", "9453", 9453, 9010),
      interval,
      timeout,
      secure: optionalCase("secure", "on", true, false),
    },
  },
  "safe/service/check/splitbrain": {
    wrap: (attributes) => inCheck(`<splitbrain${attributes}/>`),
    base: { ident: "x", arg: "192.0.2.1" },
    pick,
    attributes: {
      ident,
      exec: optionalCase("exec", "my_ping", "my_ping", "ping"),
      arg: requiredCase("witnesses", "192.0.2.1 192.0.2.2", ["192.0.2.1", "192.0.2.2"]),
    },
  },
};
