import Button, { type ButtonProps } from "@cloudscape-design/components/button";
import { commandPermission, type Permission } from "#model/contract/access/permissions.ts";
import { useCluster } from "../shell/cluster-context.tsx";
import { useDenial } from "../shell/permissions.tsx";
import type { ActionIntent } from "./action-plan.ts";
import { useActions } from "./action-provider.tsx";

/** Returns a function that gives the reason why the user cannot run an action now, or null. */
export function useForbidden(): (permission: Permission) => string | null {
  const denial = useDenial();
  const { isStale } = useCluster();
  return (permission) =>
    denial(permission) ?? (isStale ? "The control plane is unreachable." : null);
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
  const forbidden = useForbidden()(commandPermission({ kind: intent.kind }));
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
