import { describe, expect, test } from "vitest";
import { cases } from "../../testing/length.ts";
import { fc } from "../../testing/random-cases.ts";
import type { ModuleConfig } from "../config.ts";
import type { ElementCase } from "../elements/testing/case.ts";
import { inMirror, USER_CASES } from "../elements/testing/user-cases.ts";
import { parseUserConfig } from "../parse-user-config.ts";
import { writeUserConfig } from "./write-user-config.ts";

function configOf(xml: string): ModuleConfig | null {
  const parsed = parseUserConfig(xml);
  return parsed.ok ? parsed.value.config : null;
}
const escaped = (text: string) => text.replace(/[&<"]/gu, (found) => `&#${found.charCodeAt(0)};`);
const fileOf = (elementCase: ElementCase<ModuleConfig>, names: readonly string[]) => {
  const given = Object.fromEntries(
    names.map((name) => [name, elementCase.attributes[name]?.written ?? ""]),
  );
  const all = Object.entries({ ...elementCase.base, ...given });
  return elementCase.wrap(all.map(([name, value]) => ` ${name}="${escaped(value)}"`).join(""));
};

describe("a written configuration parses to the same value", () => {
  test.each(Object.entries(USER_CASES))(
    "%s, with any of its attributes",
    async (_, elementCase) => {
      const subsets = fc.subarray(Object.keys(elementCase.attributes));
      await fc.assert(
        fc.property(subsets, (names) => {
          const config = configOf(fileOf(elementCase, names));
          // Some attributes exclude each other: such a file is refused, and there is nothing to write.
          fc.pre(config !== null);
          expect(configOf(writeUserConfig(config))).toEqual(config);
        }),
        { numRuns: cases(20) },
      );
    },
  );
  test("with arbitrary characters in a value", async () => {
    const texts = fc.string({ unit: "grapheme", maxLength: 50 });
    await fc.assert(
      fc.property(texts, texts, (value, other) => {
        const config = configOf(
          inMirror(`<user><var name="A" value="1"/><var name="B" value="2"/></user>`),
        );
        const plain = [value, other].map((text) => text.replace(/[%\p{Cc}]/gu, ""));
        if (config === null || config.user === null) throw new Error("expected a valid file");
        const vars = plain.map((text, index) => ({ name: `V${index}`, value: text }));
        const changed = { ...config, user: { ...config.user, vars } };
        expect(configOf(writeUserConfig(changed))).toEqual(changed);
      }),
    );
  });
  test("with a CDATA terminator in a rule", () => {
    const config = configOf(inMirror("<failover><![CDATA[/* ]]]]><![CDATA[> */]]></failover>"));
    expect(config?.failover?.text).toBe("/* ]]> */");
    expect(config && configOf(writeUserConfig(config))).toEqual(config);
  });
  test("defaults are left out", () => {
    const config = configOf(inMirror('<rfs nbrei="6"><replicated dir="/srv/a"/></rfs>'));
    expect(config && writeUserConfig(config)).toBe(
      [
        "<!DOCTYPE safe>",
        "<safe>",
        '  <service mode="mirror">',
        "    <heart>",
        '      <heartbeat name="net"/>',
        "    </heart>",
        "    <rfs>",
        '      <replicated dir="/srv/a"/>',
        "    </rfs>",
        "  </service>",
        "</safe>",
        "",
      ].join("\n"),
    );
  });
});
