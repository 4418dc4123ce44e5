/** Offers only what the user's roles permit. A permission is usually the route that is to be called. */
import Alert from "@cloudscape-design/components/alert";
import Button, { type ButtonProps } from "@cloudscape-design/components/button";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import type { ComponentType, ReactNode } from "react";
import { useNavigate, useParams } from "react-router";
import type { Permission } from "#model/contract/access/permissions.ts";
import { denialText } from "../view/denial.ts";
import { useSession } from "./session.tsx";
import { usePage } from "./use-page.ts";

/** Returns a function that gives the reason why the user lacks a permission, or null. The cluster is by default the page's. */
export function useDenial(): (permission: Permission, clusterId?: string) => string | null {
  const { cluster = null } = useParams();
  const { grants } = useSession().me;
  return (permission, clusterId) => denialText(grants, permission, clusterId ?? cluster);
}

/** Disabled, with the reason, for a user without the permission. `href` is a page of the console. */
export function GatedButton({
  requires,
  href,
  ...props
}: ButtonProps & { readonly requires: Permission }): ReactNode {
  const navigate = useNavigate();
  const reason = useDenial()(requires);
  if (reason !== null) return <Button {...props} disabled disabledReason={reason} />;
  if (href === undefined) return <Button {...props} />;
  return <Button {...props} onClick={() => void navigate(href)} />;
}

/** Without the permission, `Page` is not mounted, so it sends no request. */
export function gatedPage(title: string, requires: Permission, Page: ComponentType): ComponentType {
  return function GatedPage() {
    const reason = useDenial()(requires);
    return reason === null ? <Page /> : <DeniedPage title={title} reason={reason} />;
  };
}

export function DeniedPage({ title, reason }: { readonly title: string; readonly reason: string }) {
  usePage(title);
  return (
    <ContentLayout header={<Header variant="h1">{title}</Header>}>
      <Alert>{reason}</Alert>
    </ContentLayout>
  );
}
