import { describe, expect, test } from "vitest";
import {
  commonProtocol,
  incompatibilityText,
  parseProtocolRange,
  protocolRangeText,
  SUPPORTED_PROTOCOLS,
} from "./protocol.ts";

/** Each release supports its own protocol version and the previous one. */
const release = (newest: number) => ({ oldest: newest - 1, newest });

describe("two releases", () => {
  test.each([
    [5, 5, 5],
    [5, 6, 5],
    [6, 5, 5],
    [5, 7, null],
    [7, 5, null],
  ])("with protocols %i and %i agree on %s", (local, remote, agreed) => {
    expect(commonProtocol(release(local), release(remote))).toBe(agreed);
  });

  test("too far apart: the older one must be upgraded", () => {
    const { newest } = SUPPORTED_PROTOCOLS;
    const newer = incompatibilityText("node2", release(newest + 2));
    expect(newer).toContain("node2 is more than one release newer");
    expect(newer).toContain("upgrade this installation, one release at a time");
    const older = incompatibilityText("node2", { oldest: 0, newest: 0 });
    expect(older).toContain("node2 is more than one release older");
    expect(older).toContain("upgrade node2,");
  });

  test("exchange their version range in a header that round-trips", () => {
    expect(parseProtocolRange(protocolRangeText(release(12)))).toEqual(release(12));
    expect([parseProtocolRange("2"), parseProtocolRange("2-x"), parseProtocolRange("")]).toEqual([
      null,
      null,
      null,
    ]);
  });
});
