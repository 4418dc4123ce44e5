/** A webhook channel whose receiver runs on the control machine's loopback. */
import { AlertMessage } from "#model/contract/status/alerts.ts";
import { WEBHOOK_SECRET } from "../../functions/testing/webhook-receiver.ts";
import { unwrap } from "../site/cluster-api.ts";
import type { Site } from "../site/site.ts";
import type { Lab } from "./lab.ts";

const LOG = "alerts";
const PORT = 7499;
const RECEIVER = `require("node:http").createServer(async (request, response) => {
  console.log(await require("node:stream/consumers").text(request));
  response.end();
}).listen(${PORT}, "127.0.0.1")`;

export async function addAlertChannel({ lab, api }: Site, cluster = "lab"): Promise<void> {
  lab.machine("control").start(LOG, [process.execPath, "--eval", RECEIVER]);
  const channel = { kind: "webhook", url: `http://127.0.0.1:${PORT}`, secret: WEBHOOK_SECRET };
  unwrap(
    "alert channel",
    await api.call("PUT", `/v1/clusters/${cluster}/alert-channels/ops`, channel),
  );
}

/** The summaries of the alerts that have arrived. */
export const receivedAlerts = (lab: Lab): readonly string[] =>
  (
    lab
      .machine("control")
      .log(LOG)
      .match(/^\{.+\n/gm) ?? []
  ).flatMap((body) => AlertMessage.parse(JSON.parse(body)).alerts.map(({ summary }) => summary));
