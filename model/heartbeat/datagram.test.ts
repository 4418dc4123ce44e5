import { describe, expect, test } from "vitest";
import { fc } from "../testing/random-cases.ts";
import { packModules, parseDatagram } from "./datagram.ts";

const BEAT = {
  kind: "beat",
  number: 1,
  instanceId: "i",
  bootId: "b",
  modules: [{ moduleId: "shop", asks: 7, state: { any: "thing" } }],
};

describe("a datagram", () => {
  test("is parsed, ignoring unknown fields", () => {
    const extended = { ...BEAT, news: true };
    expect(parseDatagram(JSON.stringify(extended))).toEqual({ ok: true, value: BEAT });
  });

  test.each([
    ["no JSON", "{"],
    ["null", "null"],
    ["an unknown kind", JSON.stringify({ ...BEAT, kind: "bye" })],
    ["number 0", JSON.stringify({ ...BEAT, number: 0 })],
    ["an epoch as text", JSON.stringify({ ...BEAT, modules: [{ moduleId: "shop", asks: "7" }] })],
    ["an epoch beyond 2^53", JSON.stringify({ ...BEAT, modules: [{ moduleId: "m", asks: 2e16 }] })],
    ["a path for a name", JSON.stringify({ ...BEAT, modules: [{ moduleId: "../x", asks: 1 }] })],
    ["too many modules", JSON.stringify({ ...BEAT, modules: Array(17).fill(BEAT.modules[0]) })],
    ["an oversized payload", JSON.stringify({ ...BEAT, filler: "x".repeat(9_000) })],
  ])("is malformed with %s", (_, text) => {
    expect(parseDatagram(text)).toEqual({ ok: false, error: "malformed" });
  });

  test("parsing never throws on arbitrary input", async () => {
    const parses = (text: string): boolean => parseDatagram(text).ok;
    await fc.assert(fc.property(fc.string(), (text) => !parses(text)));
    await fc.assert(fc.property(fc.json(), (text) => !parses(text)));
  });
});

test("packing keeps all modules in order and respects the datagram limits", async () => {
  const modules = fc.array(fc.string({ maxLength: 1_000 }), { maxLength: 60 });
  await fc.assert(
    fc.property(modules, (all) => {
      const packs = packModules(all);
      expect(packs.flat()).toEqual(all);
      expect(packs.length).toBeGreaterThan(0);
      for (const pack of packs) {
        const bytes = pack.reduce((sum, each) => sum + JSON.stringify(each).length, 0);
        expect(pack.length <= 1 || (bytes <= 1_200 && pack.length <= 16)).toBe(true);
      }
    }),
  );
});
