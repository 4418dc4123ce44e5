import Alert from "@cloudscape-design/components/alert";
import Spinner from "@cloudscape-design/components/spinner";
import { VersionChangePreview } from "#model/contract/versions.ts";
import { describeProblem, modulePath } from "../api/client.ts";
import { useCluster } from "../shell/cluster-context.tsx";
import { useLoaded } from "../shell/use-loaded.ts";

/** What applying the pending version changes, and which nodes it restarts. */
export function VersionPreview({ moduleId }: { readonly moduleId: string }) {
  const { clusterId } = useCluster();
  const path = `${modulePath(clusterId, moduleId)}/version-change`;
  const { value, problem } = useLoaded(path, VersionChangePreview);
  if (problem !== null) return <Alert type="warning">{describeProblem(problem)}</Alert>;
  if (value === null) return <Spinner />;
  return (
    <ul className="any-text">
      {value.summary.map((line) => (
        <li key={line}>{line}</li>
      ))}
    </ul>
  );
}
