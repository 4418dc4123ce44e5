import {
  ApiGatewayManagementApiClient,
  GoneException,
  PostToConnectionCommand,
} from "@aws-sdk/client-apigatewaymanagementapi";
import { fastRetries } from "../../state/stores/dynamodb/client-settings.ts";
import type { PostToConnection } from "./push-channel.ts";

/** `pushUrl` is the WebSocket stage's URL. Its management API has the same address over HTTPS. */
export function apiGatewayPoster(pushUrl: string, region: string): PostToConnection {
  const endpoint = pushUrl.replace(/^ws/, "http");
  const client = new ApiGatewayManagementApiClient({ ...fastRetries(), region, endpoint });
  return async (ConnectionId) => {
    try {
      await client.send(new PostToConnectionCommand({ ConnectionId, Data: "poll" }));
    } catch (thrown) {
      if (!(thrown instanceof GoneException)) throw thrown;
    }
  };
}
