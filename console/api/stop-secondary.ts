import { operationApi } from "#model/contract/routes/operation.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { runningSecondary, SECONDARY_STOP_MS_MAX } from "#model/module/uninstall.ts";
import { type ApiClient, type ApiProblem, newIdempotencyKey } from "./client.ts";

const POLL_MS = 300;

/** Precedes an uninstall, which proceeds even if this stop fails. Returns the request's error. */
export async function stopSecondary(
  api: ApiClient,
  cluster: string,
  module: ModuleView,
): Promise<ApiProblem | null> {
  const node = runningSecondary(module);
  if (node === undefined) return null;
  const stop = await api.command(cluster, module.id, { kind: "stop", node }, newIdempotencyKey());
  if (!stop.ok) return stop.error;
  for (const endMs = performance.now() + SECONDARY_STOP_MS_MAX; performance.now() < endMs;) {
    const polled = await api.call(operationApi.get, { id: stop.value.id, query: { cluster } });
    if (polled.ok && polled.value.state !== "running") break;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return null;
}
