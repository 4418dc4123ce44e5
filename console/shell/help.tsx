import Box from "@cloudscape-design/components/box";
import HelpPanel from "@cloudscape-design/components/help-panel";
import { HEALTHS } from "#model/states/module-health.ts";
import { STATE_STYLES } from "#model/states/node-state.ts";

const HEALTH_HELP: Readonly<Record<(typeof HEALTHS)[number], string>> = {
  Protected: "The service is up, and another node can take over with all data.",
  Unprotected: "The service is up, but no other node can take over without data loss.",
  Recovering: "The service is up, and the secondary is resyncing.",
  "Failing over": "Another node is taking over the service.",
  Down: "No reporting node is serving, or the probe of the service fails.",
  Stopped: "The module has not been started, or an operator stopped it.",
  Unknown: "A node that may be serving does not report. Check the service from a client.",
};

export function VocabularyHelp() {
  return (
    <HelpPanel header={<h2>Status reference</h2>}>
      <h3>Module health</h3>
      <dl>
        {HEALTHS.map((health) => (
          <Term key={health} term={health} text={HEALTH_HELP[health]} />
        ))}
        <Term term="Starting" text="The application is starting; the primary has not changed." />
      </dl>
      <h3>Node states</h3>
      <dl>
        {Object.values(STATE_STYLES).map(({ word, shape, help }) => (
          <Term key={word} term={`${shape} ${word}`} text={help} />
        ))}
        <Term
          term="❄ fenced"
          text="The node has lost quorum and stopped serving to prevent split brain."
        />
      </dl>
      <h3>Connection status</h3>
      <p>
        Live: changes appear as they happen. Stale: the control plane has been unreachable for a
        minute, and the page shows the last known status. Services keep running without the control
        plane while their nodes can reach each other.
      </p>
      <h3>CLI equivalent</h3>
      <Box variant="code">mirrorfarm status -w</Box>
    </HelpPanel>
  );
}

function Term({ term, text }: { readonly term: string; readonly text: string }) {
  return (
    <>
      <dt>{term}</dt>
      <dd>{text}</dd>
    </>
  );
}
