import { RELEASE_HEADER } from "#model/contract/routes/release-header.ts";
import manifest from "../../package.json" with { type: "json" };

/** The response headers with which a stand-in for the control plane passes the CLI's release check. */
export const THIS_RELEASE = { [RELEASE_HEADER]: manifest.version };
