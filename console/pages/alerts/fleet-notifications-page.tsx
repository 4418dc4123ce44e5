import { fleetChannelApi } from "#model/contract/routes/alert.ts";
import { gatedPage } from "../../shell/permissions.tsx";
import { usePage } from "../../shell/use-page.ts";
import { usePolled } from "../../shell/use-polled.ts";
import { CLUSTERS, FleetFrame, NOTIFICATIONS } from "../clusters/fleet-frame.tsx";
import { ChannelsContent } from "./channels-content.tsx";

export function FleetNotificationsPage() {
  return (
    <FleetFrame crumbs={[CLUSTERS, NOTIFICATIONS]} notifications={null}>
      <GatedChannels />
    </FleetFrame>
  );
}

const GatedChannels = gatedPage("Notifications", fleetChannelApi.listChannels, Channels);

function Channels() {
  usePage("Notifications");
  const list = usePolled(fleetChannelApi.listChannels);
  return (
    <ChannelsContent
      clusterId={null}
      list={list}
      description="Every channel receives the alerts of all clusters, including future ones. A failure of many clusters arrives as one message."
      emptyText="Only clusters that have a channel of their own send alerts."
    />
  );
}
