/** Shown on every route while the user is not signed in. */

import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import { type ReactNode, useEffect, useState } from "react";
import type { SignInWays } from "#model/contract/access/users.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import type { ApiClient, ApiProblem } from "../../api/client.ts";
import { Field, RequestForm } from "../../shell/form.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { WelcomeForm } from "./welcome-form.tsx";

export interface SignInProps {
  readonly api: ApiClient;
  readonly onSignedIn: () => void;
}

const CALLBACK_PATH = "/signed-in";

export function SignInPage({ api, onSignedIn }: SignInProps) {
  const { pathname } = window.location;
  const { methods, problem } = useSignInMethods(api);
  useEffect(() => {
    document.title = "Sign in – Mirrorfarm";
  }, []);
  if (pathname === CALLBACK_PATH) {
    return (
      <NarrowPage title="Signing in">
        <ProviderCallback api={api} />
      </NarrowPage>
    );
  }
  if (pathname === "/welcome" && window.location.hash.length > 1) {
    return (
      <NarrowPage title="Welcome to Mirrorfarm">
        <WelcomeForm api={api} />
      </NarrowPage>
    );
  }
  return (
    <NarrowPage title="Sign in to Mirrorfarm">
      <SpaceBetween size="l">
        {methods?.isFirstRun === true && (
          <Box color="text-body-secondary">
            No admin account exists yet. To create one, open the setup URL that the control plane
            printed.
          </Box>
        )}
        <PasswordForm api={api} onSignedIn={onSignedIn} />
        {problem !== null && (
          <ProblemAlert header="Other sign-in methods are unknown" problem={problem} />
        )}
        {typeof methods?.provider === "string" && (
          <ProviderButton api={api} name={methods.provider} />
        )}
      </SpaceBetween>
    </NarrowPage>
  );
}

function useSignInMethods(api: ApiClient) {
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const [methods, setMethods] = useState<SignInWays | null>(null);
  useEffect(() => {
    void api.call(sessionApi.signInWays).then((response) => {
      if (response.ok) setMethods(response.value);
      else setProblem(response.error);
    });
  }, [api]);
  return { methods, problem };
}

/** A centred container that also fits a phone. */
export function NarrowPage({
  title,
  children,
}: {
  readonly title: string;
  readonly children: ReactNode;
}) {
  return (
    <main className="narrow">
      <Container header={<Header variant="h1">{title}</Header>}>{children}</Container>
    </main>
  );
}

function PasswordForm({ api, onSignedIn }: SignInProps) {
  const request = useRequest(api);
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  const send = async () => {
    if (await request.send(sessionApi.signIn, { body: { name, password } })) onSignedIn();
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        void send();
      }}
    >
      <SpaceBetween size="m">
        <RequestForm problem={request.problem}>
          <Field name="name" label="Name">
            <Input
              value={name}
              autoFocus
              autoComplete="username"
              onChange={({ detail }) => setName(detail.value)}
            />
          </Field>
          <Field name="password" label="Password">
            <Input
              type="password"
              value={password}
              autoComplete="current-password"
              onChange={({ detail }) => setPassword(detail.value)}
            />
          </Field>
        </RequestForm>
        <Button variant="primary" formAction="submit" loading={request.isSending} fullWidth>
          Sign in
        </Button>
      </SpaceBetween>
    </form>
  );
}

function ProviderButton({ api, name }: { readonly api: ApiClient; readonly name: string }) {
  const request = useRequest(api);
  const redirect = async () => {
    const started = await request.send(sessionApi.startProviderSignIn);
    if (started !== null) window.location.assign(started.url);
  };
  return (
    <SpaceBetween size="m">
      <Button fullWidth loading={request.isSending} onClick={() => void redirect()}>
        {`Sign in with ${name}`}
      </Button>
      <ProblemAlert problem={request.problem} />
    </SpaceBetween>
  );
}

/** Handles the identity provider's redirect, whose query holds the response. */
function ProviderCallback({ api }: { readonly api: ApiClient }) {
  const { problem, send } = useRequest(api);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the response is single-use
  useEffect(() => {
    const query = window.location.search;
    // Remove the query from the URL and the history, so that a reload cannot resend it.
    window.history.replaceState(null, "", CALLBACK_PATH);
    if (query === "") return;
    void send(sessionApi.finishProviderSignIn, { body: { query } }).then((response) => {
      if (response !== null) window.location.replace("/");
    });
  }, []);
  if (problem === null) return <Spinner />;
  return (
    <SpaceBetween size="m">
      <ProblemAlert problem={problem} />
      <Button href="/">Back to sign-in</Button>
    </SpaceBetween>
  );
}
