import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import { grantsText } from "#model/contract/access/grants.ts";
import { useSession } from "../../shell/session.tsx";
import { usePage } from "../../shell/use-page.ts";
import { KeysSection } from "./keys-section.tsx";
import { PasswordForm } from "./password-form.tsx";

export function AccountPage() {
  usePage("Your account");
  const { api, me } = useSession();
  const [changes, setChanges] = useState(0);
  return (
    <ContentLayout
      header={
        <Header variant="h1" description={`Role: ${grantsText(me.grants) || "none"}`}>
          {me.name}
        </Header>
      }
    >
      <SpaceBetween size="l">
        <KeysSection ownerId={me.id} />
        {me.hasPassword && (
          <Container header={<Header variant="h2">Password</Header>}>
            <SpaceBetween size="m">
              {changes > 0 && (
                <StatusIndicator type="success">
                  Password changed. Your other sessions were signed out.
                </StatusIndicator>
              )}
              {/* A new key resets the form, so that typed passwords do not stay on the page. */}
              <PasswordForm key={changes} api={api} onChanged={() => setChanges(changes + 1)} />
            </SpaceBetween>
          </Container>
        )}
        {!me.hasPassword && (
          <Box color="text-body-secondary">Your password is not managed by Mirrorfarm.</Box>
        )}
      </SpaceBetween>
    </ContentLayout>
  );
}
