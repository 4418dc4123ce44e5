import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { addressDriverOf } from "#model/contract/cluster/configuration.ts";
import { checkAddressSettings, permissionsOf } from "./cloud-drivers.ts";

const SETTINGS = {
  region: "eu-west-1",
  nodes: {
    node1: { interface: "eni-0a1b2c3d4e5f60001" },
    node2: { interface: "eni-0a1b2c3d4e5f60002" },
  },
  modules: { shop: { address: "10.0.1.50" } },
};
const NODES = ["node1", "node2"];
const validate = (change: object, kind = "aws-secondary-ip") =>
  checkAddressSettings(kind, { ...SETTINGS, ...change }, NODES).map(
    ({ text, remedy }) => `${text} | ${remedy}`,
  );

describe("the settings of an address driver", () => {
  test("are accepted when valid", () => {
    expect(validate({})).toEqual([]);
    expect(validate({ endpoint: "https://vpce-1.ec2.eu-west-1.vpce.amazonaws.com" })).toEqual([]);
    expect(checkAddressSettings("arp", undefined, NODES)).toEqual([]);
  });

  test.each([
    [{ region: "Ireland" }, /^addressSettings.region: expected a Region code, such as eu-west-1/],
    [{ region: undefined }, /^addressSettings.region: expected a Region code/],
    [{ endpoint: "vpce-1" }, /^addressSettings.endpoint: expected a URL/],
    [{ modules: { shop: { address: "10.0.1.256" } } }, /shop.address: expected an IPv4 address/],
    [
      { modules: undefined },
      /^addressSettings.modules: expected an object with one entry for each/,
    ],
    [{ regoin: "eu-west-1" }, /^addressSettings: unknown setting regoin/],
    [
      { nodes: { ...SETTINGS.nodes, node2: { interface: "eth0" } } },
      /node2.interface: expected an id such as eni-.*aws ec2 describe-network-interfaces/,
    ],
    [{ nodes: { node1: SETTINGS.nodes.node1 } }, /lacks node2: .* \| add an entry for node2/],
    [
      { nodes: { ...SETTINGS.nodes, nod2: SETTINGS.nodes.node1 } },
      /nod2: the cluster has no such node \| use one of: node1, node2/,
    ],
  ])("%j is refused with the remedy", (change, expected) => {
    expect(validate(change).join("\n")).toMatch(expected);
  });

  test("are rejected for an unknown driver, or if unexpected or missing", () => {
    expect(validate({}, "aws-magic").join()).toMatch(
      /unknown address driver aws-magic \| choose one of arp/,
    );
    expect(validate({}, "arp").join()).toMatch(/has no settings/);
    const [missing] = checkAddressSettings("aws-route", undefined, NODES);
    expect(missing?.text).toMatch(/needs addressSettings/);
  });
});

describe("the by-module driver", () => {
  const byModule = (modules: object) => checkAddressSettings("by-module", { modules }, NODES);

  test("validates each module's settings and names the module in errors", () => {
    const shop = { driver: "aws-secondary-ip", settings: SETTINGS };
    expect(byModule({ shop, files: { driver: "arp" } })).toEqual([]);
    const wrong = { ...shop, settings: { ...SETTINGS, region: "Ireland" } };
    expect(byModule({ shop: wrong })[0]?.text).toMatch(
      /^module shop: addressSettings.region: expected/,
    );
    expect(byModule({ shop: { driver: "by-module" } })[0]?.text).toMatch(
      /unknown address driver by-mod/,
    );
    expect(checkAddressSettings("by-module", undefined, NODES)).not.toEqual([]);
  });

  test("lists permissions by module, and gives an unlisted module no driver", () => {
    const modules = { shop: { driver: "aws-secondary-ip", settings: SETTINGS } };
    const cluster = {
      id: "prod",
      networks: ["default"],
      nodes: [],
      timers: "default" as const,
      addressDriver: "by-module",
      addressSettings: { modules },
    };
    expect(Object.keys(permissionsOf(cluster) ?? {})).toEqual(["shop"]);
    expect(addressDriverOf(cluster, "shop").driver).toBe("aws-secondary-ip");
    expect(addressDriverOf(cluster, "files")).toEqual({ driver: "none" });
  });
});

test("no cloud's SDK is loaded before its driver is used", () => {
  const program = `
    import { registerHooks } from "node:module";
    const loaded = [];
    registerHooks({ load(url, context, next) { loaded.push(url); return next(url, context); } });
    await import(${JSON.stringify(join(import.meta.dirname, "../../hosts/server/serve.ts"))});
    console.log(loaded.filter((url) => /node_modules.(@aws-sdk|@azure|google)/.test(url)).length);
  `;
  const output = execFileSync(process.execPath, ["--input-type=module", "--eval", program]);
  expect(String(output).trim()).toBe("0");
});
