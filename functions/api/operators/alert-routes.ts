/** Alerts and their channels. No response and no audit entry holds a channel's secret. */

import { ADMIN_OF_ALL_CLUSTERS } from "#model/contract/access/permissions.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { alertApi, fleetChannelApi } from "#model/contract/routes/alert.ts";
import { type ChannelSettings, FLEET } from "#model/contract/status/alerts.ts";
import { err, ok } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import {
  changeSettings,
  channelsForAdmin,
  channelView,
  checkChannel,
  destinationOf,
  findChannel,
  hasChannel,
  readAlerting,
  readChannelViews,
  testChannel,
  withChannel,
} from "../../operations/alerts/channels.ts";
import { readOpenAlerts } from "../../operations/alerts/evidence.ts";
import { alertSettings, readFleetAlerts } from "../../operations/alerts/records.ts";
import { newestFirst, pageOf } from "../../state/paging.ts";
import { EVERYWHERE } from "../../state/records.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asUser, type Caller, mayUse } from "../http/caller.ts";
import { line, time } from "../http/command-lines.ts";
import { mayCall, type Route, route } from "../http/route.ts";

type ChannelApi = typeof alertApi | typeof fleetChannelApi;
/** The routes of the channels for all clusters have no `c`. */
type ChannelParams = { readonly c?: string; readonly id: string };

const ownerOf = ({ c }: ChannelParams): string => c ?? FLEET;
const channelLine = (
  { c, id }: ChannelParams,
  verb: string,
  ...options: readonly string[]
): string =>
  line(c ?? null, "channel", verb, id, ...(c === undefined ? ["--all"] : []), ...options);

export const alertRoutes = (deps: ApiDeps): readonly Route[] => [
  ...listRoutes(deps),
  ...[alertApi, fleetChannelApi].flatMap((api) => [
    saveRoute(deps, api),
    validationRoute(deps, api),
    ...channelRoutes(deps, api),
  ]),
  timingsRoute(deps),
];

const listRoutes = ({ cp }: ApiDeps): readonly Route[] => [
  route(alertApi.list, {
    summary: "Lists the open alerts and the latest 100 notifications. Paging applies to `history`.",
    async handle({ params, query }) {
      const alerting = await readAlerting(cp, params.c);
      if (!alerting.ok) return alerting;
      const { settings, state } = alerting.value;
      const isEnabled =
        settings.channels.length > 0 || (await readFleetAlerts(cp.records)) !== null;
      const history = state.history.toReversed();
      const { items, next } = pageOf(history, query, (alert) =>
        newestFirst(state.lastSeq - history.indexOf(alert), ""),
      );
      return ok({
        isEnabled,
        open: isEnabled ? await readOpenAlerts(cp, params.c, state) : [],
        history: items,
        next,
      });
    },
  }),
  route(alertApi.listChannels, {
    summary: "Lists the alert channels with their last delivery, without secrets.",
    async handle({ params, query, caller }) {
      const alerting = await readAlerting(cp, params.c);
      if (!alerting.ok) return alerting;
      const { settings, state } = alerting.value;
      const channels = mayCall(caller, "admin", params.c)
        ? channelsForAdmin(alerting.value)
        : settings.channels.map((channel) => channelView(channel, state));
      const { items, next } = pageOf(channels, query, ({ id }) => id);
      const fleet = (await readFleetAlerts(cp.records)) && { hasFleetChannel: true };
      return ok({ channels: items, timings: settings.timings, ...fleet, next });
    },
  }),
  route(fleetChannelApi.listChannels, {
    summary: "Lists the channels that receive the alerts of all clusters, without secrets.",
    async handle({ query, caller }) {
      const alerting = await readAlerting(cp, FLEET);
      if (!alerting.ok) return alerting;
      const channels = mayCall(caller, "admin", null)
        ? channelsForAdmin(alerting.value)
        : await readChannelViews(cp, FLEET);
      const { items, next } = pageOf(channels, query, ({ id }) => id);
      return ok({ channels: items, next });
    },
  }),
];

/** For the audit log. */
async function describeChannel({ cp }: ApiDeps, params: ChannelParams) {
  const alerting = await readAlerting(cp, ownerOf(params));
  const channel = alerting.ok ? findChannel(alerting.value.settings, params.id) : alerting;
  if (!channel.ok) return null;
  const { settings } = channel.value;
  return { kind: settings.kind, destination: destinationOf(settings) };
}

/** The CLI options for the audit log. Secrets are shown as `-` (standard input). */
function optionsOf(channel: ChannelSettings): readonly string[] {
  const option = (name: string, value: string | number | undefined): readonly string[] =>
    value === undefined ? [] : [`--${name}`, shellWord(`${value}`)];
  if (channel.kind === "sns")
    return ["--sns", channel.topicArn, ...option("role", channel.roleArn)];
  if (channel.kind === "pagerduty")
    return ["--pagerduty", "-", ...option("events-url", channel.eventsUrl)];
  if (channel.kind !== "smtp") return [`--${channel.kind}`, "-"];
  return [
    ...option("smtp", channel.host),
    ...option("port", channel.port),
    ...option("security", channel.security),
    ...option("username", channel.username),
    ...option("from", channel.from),
    ...option("to", channel.to.join(",")),
  ];
}

function channelRefusal(
  deps: ApiDeps,
  caller: Caller,
  c: string,
  settings: ChannelSettings,
): ApiFailure | null {
  // The control plane publishes with its own identity, which the topics of other clusters also
  // trust.
  if (settings.kind === "sns" && !mayUse(caller, ADMIN_OF_ALL_CLUSTERS, null)) {
    const text = `an SNS channel requires the admin role in all clusters, not only in ${c}`;
    return failure("forbidden", text, "ask an admin of all clusters to add it");
  }
  return checkChannel(settings, deps.alertAllow ?? []);
}

const validationRoute = (deps: ApiDeps, api: ChannelApi): Route =>
  route(api.validateChannel, {
    summary: "Validates a channel, and compares it with the stored one. Stores nothing.",
    change: null,
    async handle({ params, body: settings, caller }) {
      const [c, id] = [ownerOf(params), params.id];
      // The cluster need not exist yet.
      const alerting = await readAlerting(deps.cp, c);
      const isUnchanged = alerting.ok && hasChannel(alerting.value.settings, { id, settings });
      const refusal = isUnchanged ? null : channelRefusal(deps, caller, c, settings);
      return refusal === null ? ok({ isUnchanged }) : err(refusal);
    },
  });

const saveRoute = (deps: ApiDeps, api: ChannelApi): Route =>
  route(api.saveChannel, {
    summary: "Adds or replaces an alert channel. SNS requires the admin role in all clusters.",
    change: {
      command: ({ params, body }) => channelLine(params, "set", ...optionsOf(body)),
      readState: ({ params }) => describeChannel(deps, params),
      recordVersion: ({ params }) =>
        alertSettings(deps.cp.records).version(EVERYWHERE, ownerOf(params)),
    },
    async handle({ params, body: settings, caller }) {
      const [c, id] = [ownerOf(params), params.id];
      const refusal = channelRefusal(deps, caller, c, settings);
      if (refusal !== null) return err(refusal);
      const channel = { id, key: deps.cp.random.id("msg"), settings };
      const consoleUrl = (deps.consoleUrl ?? deps.agentUrl)();
      const saved = await changeSettings(deps.cp, c, (current) =>
        withChannel({ ...current, consoleUrl }, channel),
      );
      return saved.ok ? ok(channelView(channel, null)) : saved;
    },
  });

const channelRoutes = (deps: ApiDeps, api: ChannelApi): readonly Route[] => [
  route(api.removeChannel, {
    summary: "Removes an alert channel and discards its pending alerts.",
    change: {
      command: ({ params }) => channelLine(params, "remove"),
      readState: ({ params }) => describeChannel(deps, params),
    },
    async handle({ params }) {
      const saved = await changeSettings(deps.cp, ownerOf(params), (current) => {
        const found = findChannel(current, params.id);
        if (!found.ok) return found;
        return ok({
          ...current,
          channels: current.channels.filter((channel) => channel !== found.value),
        });
      });
      return saved.ok ? ok({}) : saved;
    },
  }),
  route(api.testChannel, {
    summary: "Sends a test alert. `error` is null if the receiver accepted it.",
    change: { command: ({ params }) => channelLine(params, "test") },
    handle: ({ params, caller }) =>
      testChannel(deps, ownerOf(params), params.id, asUser(caller).name),
  }),
];

const timingsRoute = ({ cp }: ApiDeps): Route =>
  route(alertApi.setTimings, {
    summary: "Sets how long a module may be Unprotected, and the grouping window.",
    change: {
      command: ({ params, body }) =>
        line(
          params.c,
          `alert timings --unprotected-after ${time(body.unprotectedAfterMs)}`,
          `--group-window ${time(body.groupWindowMs)}`,
        ),
      recordVersion: ({ params }) => alertSettings(cp.records).version(EVERYWHERE, params.c),
    },
    async handle({ params, body: timings }) {
      const saved = await changeSettings(cp, params.c, (current) => ok({ ...current, timings }));
      return saved.ok ? ok(timings) : saved;
    },
  });
