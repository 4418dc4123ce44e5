import ButtonDropdown, {
  type ButtonDropdownProps,
} from "@cloudscape-design/components/button-dropdown";
import { commandPermission } from "#model/contract/access/permissions.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useCluster } from "../shell/cluster-context.tsx";
import { useForbidden } from "./action-button.tsx";
import { type ActionIntent, planAction } from "./action-plan.ts";
import { useActions } from "./action-provider.tsx";

type Kind = ActionIntent["kind"];

/** All actions on a module. An unavailable action shows its reason. */
export function ActionMenu({ module }: { readonly module: ModuleView }) {
  const { act } = useActions();
  const { state, nowMs } = useCluster();
  const forbidden = useForbidden();
  const { nodes, mode } = module.configuration;
  const isMirror = mode === "mirror";
  const item = (text: string, kind: Kind, node: string | null): ButtonDropdownProps.Item => {
    const intent = { moduleId: module.id, kind, node };
    const plan = planAction(intent, {
      module,
      operations: state?.operations ?? [],
      nowMs,
    });
    const reason = forbidden(commandPermission({ kind })) ?? plan.blocked;
    return {
      id: `${kind}/${node ?? ""}`,
      text,
      ...(reason === null ? {} : { disabled: true, disabledReason: reason }),
    };
  };
  const items: ButtonDropdownProps.ItemOrGroup[] = [
    item("Start", "start", null),
    item("Stop…", "stop", null),
    item("Restart…", "restart", null),
    ...(isMirror ? [item("Switch over…", "switchover", null)] : []),
    item("Begin maintenance…", "maintenance-on", null),
    item("End maintenance…", "maintenance-off", null),
    ...nodes.map((node) => ({
      text: `Only on ${node}`,
      items: [
        item(`Start on ${node}`, "start", node),
        ...(mode === "farm" ? [item(`Drain on ${node}…`, "drain", node)] : []),
        item(`Stop on ${node}…`, "stop", node),
        item(`Restart on ${node}…`, "restart", node),
      ],
    })),
    ...(isMirror
      ? [
          {
            text: "Danger",
            items: nodes.map((node) => item(`Force ${node} primary…`, "force-primary", node)),
          },
        ]
      : []),
  ];
  return (
    <ButtonDropdown
      items={items}
      onItemClick={({ detail }) => {
        const [kind = "", node = ""] = detail.id.split("/");
        const known = KINDS.find((candidate) => candidate === kind);
        if (known === undefined) return;
        act({ moduleId: module.id, kind: known, node: node === "" ? null : node });
      }}
    >
      Actions
    </ButtonDropdown>
  );
}

const KINDS = [
  ...(["start", "stop", "restart", "drain", "switchover", "force-primary"] as const),
  ...(["maintenance-on", "maintenance-off"] as const),
] as const;
