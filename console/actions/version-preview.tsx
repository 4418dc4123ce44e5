import Alert from "@cloudscape-design/components/alert";
import Spinner from "@cloudscape-design/components/spinner";
import { moduleApi } from "#model/contract/routes/module.ts";
import { describeProblem } from "../api/client.ts";
import { byPosition } from "../shell/by-position.tsx";
import { useCluster } from "../shell/cluster-context.tsx";
import { useLoaded } from "../shell/use-loaded.ts";

/** What applying the pending version changes, and which nodes it restarts. */
export function VersionPreview({ moduleId }: { readonly moduleId: string }) {
  const { clusterId } = useCluster();
  const { value, problem } = useLoaded(moduleApi.previewVersionChange, {
    c: clusterId,
    m: moduleId,
  });
  if (problem !== null) return <Alert type="warning">{describeProblem(problem)}</Alert>;
  if (value === null) return <Spinner />;
  return (
    <ul className="any-text">
      {byPosition(value.summary, (line) => (
        <li>{line}</li>
      ))}
    </ul>
  );
}
