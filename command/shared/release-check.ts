/**
 * Refuses a control plane that is older than the CLI, because it would silently ignore the request
 * fields that it does not know. A read is checked by its own response, and a write before it is sent.
 */
import { RELEASE_HEADER } from "#model/contract/routes/release-header.ts";
import { isOlderRelease } from "#model/jobs/pending-upgrades.ts";
import { REQUEST_MS_MAX } from "#model/shared/time-limits.ts";
import manifest from "../../package.json" with { type: "json" };
import { CliError, EXIT } from "./exit.ts";
import {
  callHttp,
  type Endpoint,
  type HttpRequest,
  type HttpResponse,
  parseResponse,
} from "./http-json.ts";

const UPGRADE =
  "upgrade the control plane first: in AWS, run mirrorfarm deploy; on your own server, install this release and repeat mirrorfarm server install";

const releaseIn = ({ headers }: HttpResponse): string | undefined =>
  headers[RELEASE_HEADER]?.toString();

async function askRelease(endpoint: Endpoint, signal: AbortSignal): Promise<string> {
  const { health } = (await import("#model/contract/routes/session.ts")).sessionApi;
  const { method, path } = health;
  const response = await callHttp(endpoint, { method, path, signal, timeoutMs: REQUEST_MS_MAX });
  // A proxy may drop the header, and releases before 0.7.0 do not send it.
  return releaseIn(response) ?? parseResponse(endpoint, response.body, health.response).version;
}

/** The clients of one control plane share an instance, so that a command checks only once. */
export class ReleaseCheck {
  #hasPassed = false;

  /** Like `callHttp`. */
  async call(
    endpoint: Endpoint,
    request: HttpRequest & { readonly signal: AbortSignal },
  ): Promise<HttpResponse> {
    const check = async (known?: string): Promise<void> => {
      if (this.#hasPassed) return;
      const release = known ?? (await askRelease(endpoint, request.signal));
      if (isOlderRelease(release, manifest.version)) {
        const text = `the control plane runs Mirrorfarm ${release}, which is older than this CLI's ${manifest.version}`;
        throw new CliError(EXIT.failed, text, UPGRADE);
      }
      this.#hasPassed = true;
    };
    if (request.method !== "GET") await check();
    return callHttp(endpoint, { ...request, onAnswer: (response) => check(releaseIn(response)) });
  }
}
