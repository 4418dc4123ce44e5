import { useRef, useState } from "react";
import { ADMIN_OF_ALL_CLUSTERS } from "#model/contract/access/permissions.ts";
import type {
  AddressDrivers,
  AddressPreflight,
  AddressProposal,
} from "#model/contract/cluster/address-drivers.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { useDenial } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import {
  driverFields,
  driverSettings,
  type Field,
  type FieldTexts,
  storedText,
  suggestedText,
} from "../../view/driver-form.ts";

/** The address settings that are being edited, and their preflight. */
export function useDriverForm(state: ClusterState, drivers: AddressDrivers["drivers"]) {
  const { clusterId, nodes, modules, cluster } = state;
  const stored = cluster.settings;
  const request = useRequest(useSession().api);
  const [driver, setDriver] = useState(stored.addressDriver);
  const [edits, setEdits] = useState<FieldTexts>(new Map());
  const [planned, setPlanned] = useState<readonly string[]>([]);
  const [checked, setChecked] = useState<{ key: string; preflight: AddressPreflight } | null>(null);
  const schema = drivers.find(({ name }) => name === driver)?.schema ?? null;
  const settings = driver === stored.addressDriver ? stored.addressSettings : undefined;
  const named = Object.keys(Object(settings?.["modules"]));
  const moduleIds = [...new Set([...modules.map(({ id }) => id), ...named, ...planned])];
  const nodeIds = nodes.map(({ id }) => id);
  const fields = driverFields(schema ?? {}, nodeIds, moduleIds);
  const texts = new Map(
    fields.map((field) => [
      field.id,
      edits.get(field.id) ??
        (settings === undefined
          ? suggestedText(field, driver, modules)
          : storedText(field, settings)),
    ]),
  );
  const parsed = driverSettings(fields, texts);
  const proposal: AddressProposal = {
    addressDriver: driver,
    ...(schema !== null && parsed.ok ? { addressSettings: parsed.value } : {}),
  };
  const key = JSON.stringify([driver, ...texts]);
  const currentKey = useRef(key);
  currentKey.current = key;
  /** Resolves to true if the settings are valid and were not edited during the check. */
  const check = async (): Promise<boolean> => {
    const preflight = parsed.ok
      ? await request.send(cloudApi.addressPreflight, { c: clusterId, body: proposal })
      : invalidJson(parsed.error);
    setChecked(preflight && { key, preflight });
    return preflight?.problems.length === 0 && currentKey.current === key;
  };
  // Cloud drivers can reach other clusters' addresses, so they need an admin of all clusters.
  const permission = schema === null ? clusterApi.configure : ADMIN_OF_ALL_CLUSTERS;
  return {
    driver,
    setDriver,
    fields,
    texts,
    setText: (id: string, text: string) => setEdits(new Map(edits).set(id, text)),
    hasSettings: schema !== null,
    addModule: (id: string) => setPlanned([...planned, id]),
    proposal,
    /** Null after any edit. */
    preflight: checked?.key === key ? checked.preflight : null,
    check,
    request,
    permission,
    isReadOnly: useDenial()(permission) !== null,
  };
}

const invalidJson = ({ id, path }: Field): AddressPreflight => ({
  problems: [
    {
      text: `addressSettings.${id}: invalid JSON`,
      remedy: "",
      setting: { path: [...path], message: "invalid JSON" },
    },
  ],
  findings: [],
  permissions: null,
});

export type DriverForm = ReturnType<typeof useDriverForm>;
