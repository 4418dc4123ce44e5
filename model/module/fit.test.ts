import { expect, test } from "vitest";
import type { ModuleConfig } from "./config.ts";
import { conflictsWith, unknownClusterReferences } from "./fit.ts";
import { parseUserConfig } from "./parse-user-config.ts";

function mirror(dir: string, addr: string, heartbeat = "net"): ModuleConfig {
  const parsed = parseUserConfig(
    `<safe><service mode="mirror" defaultprim="node1"><heart><heartbeat name="${heartbeat}"/></heart><vip><interface_list><interface><real_interface><virtual_addr addr="${addr}" where="one_side"/></real_interface></interface></interface_list></vip><rfs><replicated dir="${dir}"/></rfs></service></safe>`,
  );
  if (!parsed.ok) throw new Error(parsed.error[0]?.message);
  return parsed.value.config;
}
const config = mirror("/srv/a", "192.0.2.1");

test("modules conflict if they share a directory or a virtual IP", () => {
  const conflicts = (dir: string, addr: string) =>
    conflictsWith({ id: "a", config }, [{ id: "b", config: mirror(dir, addr) }]);
  expect(conflicts("/srv/b", "192.0.2.2")).toEqual([]);
  expect(conflicts("/srv/ab", "192.0.2.2")).toEqual([]);
  expect(conflicts("/srv/a", "192.0.2.2")).toEqual([
    'module b already replicates "/srv/a": choose another directory',
  ]);
  expect(conflicts("/srv/a/x", "192.0.2.2")).toHaveLength(1);
  expect(conflicts("/srv", "192.0.2.2")).toHaveLength(1);
  expect(conflicts("/srv/b", "192.0.2.1")).toEqual([
    'module b already uses the virtual IP "192.0.2.1": choose another address',
  ]);
});
test("a module does not conflict with its own earlier version", () => {
  expect(conflictsWith({ id: "a", config }, [{ id: "a", config }])).toEqual([]);
});
test("a network that the cluster lacks is reported with a suggestion", () => {
  const cluster = { networks: ["net"], nodes: [{ id: "node1", addresses: {} }] };
  expect(unknownClusterReferences(config, cluster)).toEqual([]);
  expect(unknownClusterReferences(mirror("/srv/a", "192.0.2.1", "nett"), cluster)).toEqual([
    'the cluster has no network "nett", did you mean "net"?',
  ]);
});

test("machines conflict if they are given the same MAC address", () => {
  const machine = (id: string, mac: string) => {
    const vars = `<var name="MACHINE_IMAGE" value="/srv/${id}/root.img"/><var name="MAC" value="${mac}"/>`;
    const parsed = parseUserConfig(
      `<safe><service mode="light"><user>${vars}</user></service></safe>`,
    );
    if (!parsed.ok) throw new Error(parsed.error[0]?.message);
    return { id, config: parsed.value.config };
  };
  expect(conflictsWith(machine("a", ""), [machine("b", "")])).toEqual([]);
  expect(
    conflictsWith(machine("a", "02:00:00:00:00:0A"), [machine("b", "02:00:00:00:00:0a")]),
  ).toEqual(["machine b already has the MAC address 02:00:00:00:00:0a: choose another"]);
});
