import Button, { type ButtonProps } from "@cloudscape-design/components/button";
import { includesRole, roleIn } from "#model/contract/access/grants.ts";
import { ROLE_OF_COMMAND } from "#model/contract/agent/commands.ts";
import { useCluster } from "../shell/cluster-context.tsx";
import { useSession } from "../shell/session.tsx";
import type { ActionIntent } from "./action-plan.ts";
import { useActions } from "./action-provider.tsx";

/** Returns a function that gives the reason why the user cannot run an action now, or null. */
export function useForbidden(): (kind: ActionIntent["kind"]) => string | null {
  const { me } = useSession();
  const { isStale, clusterId } = useCluster();
  return (kind) => {
    const role = ROLE_OF_COMMAND[kind];
    const userRole = roleIn(me.grants, clusterId);
    if (!includesRole(userRole, role)) {
      return `Requires the ${role} role (your role: ${userRole ?? "none"}).`;
    }
    return isStale ? "The control plane is unreachable." : null;
  };
}

/** A user who cannot run the action sees a disabled button with the reason. */
export function ActionButton({
  intent,
  children,
  variant = "normal",
}: {
  readonly intent: ActionIntent;
  readonly children: string;
  readonly variant?: ButtonProps.Variant;
}) {
  const { act } = useActions();
  const forbidden = useForbidden()(intent.kind);
  return (
    <Button
      variant={variant}
      disabled={forbidden !== null}
      {...(forbidden === null ? {} : { disabledReason: forbidden })}
      onClick={() => act(intent)}
    >
      {children}
    </Button>
  );
}
