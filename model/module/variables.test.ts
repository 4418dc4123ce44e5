import { expect, test } from "vitest";
import { unwrap } from "../testing/unwrap.ts";
import { watchSettingsOf } from "../units/paths/watch-settings.ts";
import { type Parameter, parseValue } from "./parameters/declarations.ts";
import { parseUserConfig } from "./parse-user-config.ts";
import { settingOf } from "./variables.ts";

const parse = (name: string, value: string) =>
  unwrap(
    parseUserConfig(`<safe><service mode="mirror"><heart><heartbeat name="net"/></heart>
      <rfs><replicated dir="/etc/app/users"/></rfs>
      <user><var name="${name}" value="${value}"/></user></service></safe>`),
  );

test.each(["on", "On", "yes", " true "])("%j turns a variable on", (value) => {
  const { config, warnings } = parse("VHOST_UNITS", value);
  expect([settingOf(config, "VHOST_UNITS"), warnings]).toEqual([true, []]);
});

test.each(["SERVICE", "SERVICE_HOST", "constructor"])(
  "a script's own %s gets no warning",
  (name) => {
    expect(parse(name, "x").warnings).toEqual([]);
  },
);

test("the watch's settings may have another case and repeated slashes", () => {
  expect(watchSettingsOf(parse("PATH_WATCH", "Alert").config).mode).toBe("alert");
  expect(watchSettingsOf(parse("IGNORED_PATHS", "/srv//a/").config).ignored).toEqual(["/srv/a"]);
});

test.each([
  ["SEND_FROM_VIP", "1", "on"],
  ["PROBE_SWITCHOVER", "maybe", "neither on nor off"],
  ["SERVICE_PORTS", "http", "80,443"],
  ["VHOST_UNIT", "on", "did you mean the setting VHOST_UNITS?"],
  ["send_from_vip", "on", "did you mean the setting SEND_FROM_VIP?"],
  ["REBUILT_DIRECTORIES", "/etc/a;/etc/b", "with commas"],
  ["PATH_WATCH", "alrt", "alert, warn, off"],
  ["IGNORED_PATHS", "/srv/a /srv/b", "with commas"],
  ["IGNORED_PATHS", "/srv/a, srv/b", "not absolute"],
  ["IGNORED_PATHS", "/srv/a/*", "wildcard"],
  ["REPLICATED_FILES", "/etc/app/users/,/etc/app/user", '"/etc/app/user" has no <replicated>'],
])("%s=%j gets a warning", (name, value, text) => {
  const messages = parse(name, value).warnings.map(({ message }) => message);
  expect(messages).toEqual([expect.stringContaining(text)]);
});

test.each([
  ["/srv/a /srv/b", false],
  ["/srv/a;/srv/b", false],
  ["/srv/one:/srv/two", false],
  ["/srv/my files, /srv/wine/c:/data", true],
])("the directory list %j is valid: %s", (text, isValid) => {
  const list = { type: "directory", isList: true, default: null } as const;
  const parameter: Parameter = { ...list, name: "directories", choices: [], description: "" };
  expect(parseValue(parameter, text).ok).toBe(isValid);
});
