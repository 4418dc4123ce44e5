/** Offers only what the nodes of the page's cluster support. */
import type { ButtonProps } from "@cloudscape-design/components/button";
import type { ComponentType } from "react";
import { type ClusterAction, whyUnsupported } from "#model/states/supported-actions.ts";
import { useCluster } from "./cluster-context.tsx";
import { DeniedPage } from "./permissions.tsx";

export const unavailableText = (reason: string): string => `Not available: ${reason}.`;

/** Why the nodes do not support the action; null if they do. */
export function useUnsupported(action: ClusterAction): string | null {
  const reason = whyUnsupported(action, useCluster().state?.nodes ?? []);
  return reason && unavailableText(reason);
}

/** The properties that disable the action's button, unless the nodes support it. */
export function useSupport(action: ClusterAction): ButtonProps {
  const reason = useUnsupported(action);
  return reason === null ? {} : { disabled: true, disabledReason: reason };
}

/** Shows the reason instead of `Page`, unless the nodes support the action. */
export function supportedPage(
  title: string,
  action: ClusterAction,
  Page: ComponentType,
): ComponentType {
  return function SupportedPage() {
    const reason = useUnsupported(action);
    return reason === null ? <Page /> : <DeniedPage title={title} reason={reason} />;
  };
}
