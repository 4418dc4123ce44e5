/**
 * Edits the roles of a user or key: one for all clusters, and optional stronger ones per cluster.
 */
import FormField from "@cloudscape-design/components/form-field";
import Select from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { areWithin, EVERY_CLUSTER, type Grants } from "#model/contract/access/grants.ts";
import { Role } from "#model/contract/agent/commands.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { Field } from "./form.tsx";
import { ProblemAlert } from "./problem-alert.tsx";
import { useSession } from "./session.tsx";
import { useLoaded } from "./use-loaded.ts";

const NONE = { value: "", label: "No role" };
const OPTIONS = [
  NONE,
  { value: "viewer", label: "Viewer", description: "Read-only access, excluding secrets" },
  { value: "operator", label: "Operator", description: "Can also start, stop and switch over" },
  { value: "admin", label: "Admin", description: "Can also configure, force promotion and delete" },
];

/** With more clusters, only those that have a role get a field. */
const LISTED_MAX = 10;

export function GrantsField({
  grants,
  onChange,
}: {
  readonly grants: Grants;
  readonly onChange: (grants: Grants) => void;
}) {
  const { me } = useSession();
  const { value: list, problem } = useLoaded(clusterApi.list);
  // A role can be granted before its cluster is created.
  const [granted] = useState(Object.keys(grants).filter((name) => name !== EVERY_CLUSTER));
  const clusters = [...new Set([...(list?.clusters ?? []).map(({ id }) => id), ...granted])];
  /** Nobody can grant more than they have. */
  const optionsOf = (name: string) =>
    OPTIONS.filter(({ value }) => {
      const role = Role.safeParse(value);
      return !role.success || areWithin({ [name]: role.data }, me.grants);
    });
  const choose = (name: string, text: string) => {
    const { [name]: _, ...others } = grants;
    const role = Role.safeParse(text);
    onChange(role.success ? { ...others, [name]: role.data } : others);
  };
  const listed =
    clusters.length <= LISTED_MAX
      ? clusters
      : clusters.filter((name) => Object.hasOwn(grants, name));
  const others = clusters.filter((name) => !listed.includes(name));
  return (
    <SpaceBetween size="s">
      {[EVERY_CLUSTER, ...listed]
        .filter((name) => optionsOf(name).length > 1)
        .map((name) => (
          <Field
            name={name === EVERY_CLUSTER ? "grants" : `grants.${name}`}
            key={name}
            label={name === EVERY_CLUSTER ? "All clusters" : `Cluster ${name}`}
            {...(name === EVERY_CLUSTER
              ? {
                  description:
                    "Admins of all clusters can also manage users and read the audit log.",
                }
              : {})}
          >
            <Select
              options={optionsOf(name)}
              selectedOption={OPTIONS.find(({ value }) => value === grants[name]) ?? NONE}
              onChange={({ detail }) => choose(name, detail.selectedOption.value ?? "")}
            />
          </Field>
        ))}
      {problem !== null && <ProblemAlert problem={problem} />}
      {others.length > 0 && (
        <FormField label="Add a role in a cluster">
          <Select
            filteringType="auto"
            filteringAriaLabel="Find a cluster"
            placeholder="Choose a cluster"
            virtualScroll
            options={others.map((value) => ({ value }))}
            selectedOption={null}
            onChange={({ detail }) => choose(detail.selectedOption.value ?? "", "viewer")}
          />
        </FormField>
      )}
    </SpaceBetween>
  );
}
