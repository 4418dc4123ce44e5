import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import { IS_PRIVILEGED } from "../../platform/testing/privileges.ts";
import { addressBytes, hardwareAddress, interfaceOfSubnet, prefixLength } from "./interfaces.ts";

const held = { address: "10.9.0.50", prefixLength: 32, interfaceName: "near" };

describe.runIf(IS_PRIVILEGED)("a virtual address in a network namespace (needs root)", () => {
  let observed: Record<string, unknown>;
  beforeAll(() => {
    const scenario = fileURLToPath(new URL("testing/namespace-scenario.ts", import.meta.url));
    const args = ["--net", process.execPath, scenario];
    observed = JSON.parse(execFileSync("unshare", args, { encoding: "utf8", timeout: 15_000 }));
  });

  test("is added to the interface of its subnet, and adding it again succeeds", () => {
    expect(observed["before"]).toEqual([]);
    expect(observed["held"]).toEqual({ ok: true, value: held });
    expect(observed["again"]).toEqual({ ok: true, value: held });
    expect(observed["during"]).toEqual([held]);
    expect(observed["shown"]).toContain("inet 10.9.0.50/32");
  });

  test("is announced to the neighbours as a request and as a reply", () => {
    const mac = String(observed["mac"]).replaceAll(":", "");
    const [vip, broadcast] = ["0a090032", "ffffffffffff"];
    // Ethernet header, then ARP for IPv4 over Ethernet: operation, sender, target (RFC 826).
    const start = `${broadcast}${mac}0806${"0001"}${"0800"}0604`;
    const expected = [
      `${start}0001${mac}${vip}000000000000${vip}`,
      `${start}0002${mac}${vip}${broadcast}${vip}`,
    ];
    expect(observed["frames"]).toEqual(expected);
  });

  test("is announced only while the node has its lease", () => {
    expect(observed["byLease"]).toEqual([4, 0]);
  });

  test("is removed by release, and releasing it again succeeds", () => {
    expect(observed["released"]).toEqual({ ok: true });
    expect(observed["releasedAgain"]).toEqual({ ok: true });
    expect(observed["after"]).toEqual([]);
    expect(observed["left"]).toContain("10.9.0.1/24");
    expect(observed["left"]).not.toContain("10.9.0.50");
    expect(observed["left"]).not.toContain("fd00::50");
  });

  test("outside every subnet is refused unless an existing interface is named", () => {
    expect(observed["elsewhere"]).toMatchObject({ ok: false });
    expect(JSON.stringify(observed["elsewhere"])).toContain("no interface is in the subnet");
    expect(observed["namedHeld"]).toMatchObject({ ok: true });
    expect(JSON.stringify(observed["missing"])).toContain("interface none not found");
  });

  test("is added and advertised if it is an IPv6 address", () => {
    expect(observed["version6Held"]).toMatchObject({ ok: true });
    expect(observed["version6Seen"]).toMatchObject([
      { address: "fd00::50", interfaceName: "near" },
    ]);
    // An unsolicited advertisement to all nodes: override, the address, the hardware address.
    const [frame = ""] = [observed["frames6"]].flat().map(String);
    const mac = String(observed["mac"]).replaceAll(":", "");
    const vip = "fd000000000000000000000000000050";
    expect(frame).toContain(`333300000001${mac}86dd6000000000203aff${vip}ff02${"0".repeat(26)}01`);
    expect(frame.slice(108)).toMatch(new RegExp(`^8800....20000000${vip}0201${mac}$`));
  });

  test("that another machine also has is detected, with that machine's MAC address", () => {
    expect(observed["others"]).toEqual([null, observed["farMac"]]);
    expect(observed["others6"]).toEqual([null, observed["farMac"]]);
  });
});

describe("finding the interface", () => {
  const entry = (address: string, netmask: string) => ({
    address,
    netmask,
    mac: "02:00:00:00:00:0a",
  });
  const view = {
    lo: [{ ...entry("127.0.0.1", "255.0.0.0"), mac: "00:00:00:00:00:00" }],
    wide: [entry("10.0.0.3", "255.0.0.0")],
    near: [entry("10.1.2.3", "255.255.255.0"), entry("10.1.2.50", "255.255.255.255")],
    six: [entry("fd00:1::3", "ffff:ffff:ffff:ffff::")],
  };

  test("the narrowest subnet wins, and the address itself does not count", () => {
    expect(interfaceOfSubnet("10.1.2.50", view)).toBe("near");
    expect(interfaceOfSubnet("10.1.3.50", view)).toBe("wide");
    expect(interfaceOfSubnet("fd00:1::50", view)).toBe("six");
    expect(interfaceOfSubnet("192.0.2.1", view)).toBe(null);
    expect(interfaceOfSubnet("db.example", view)).toBe(null);
  });

  test("loopback has no hardware address", () => {
    expect(hardwareAddress("lo", view)).toBe(null);
    expect(hardwareAddress("near", view)).toEqual(Uint8Array.of(2, 0, 0, 0, 0, 10));
  });

  test.each([
    ["255.255.255.0", 24],
    ["255.255.255.255", 32],
    ["0.0.0.0", 0],
    ["255.0.255.0", null],
    ["ffff:ffff::", 32],
    ["words", null],
  ])("netmask %s is /%s", (netmask, length) => expect(prefixLength(netmask)).toBe(length));

  test.each([
    ["::1", "00000000000000000000000000000001"],
    ["fd00:1::50", "fd000001000000000000000000000050"],
    ["10.0.0.255", "0a0000ff"],
  ])("%s as bytes", (address, hex) => {
    expect(Buffer.from(addressBytes(address) ?? []).toString("hex")).toBe(hex);
  });
});
