import { VoteAnswerSchema, VoteRequestSchema } from "../agent/votes.ts";
import { declareRoute } from "./route.ts";

const VOTE_BYTES_MAX = 32_768;

export const voteApi = {
  request: declareRoute("POST", "/v1/modules/:m/votes", {
    role: "node",
    body: VoteRequestSchema,
    bodyBytesMax: VOTE_BYTES_MAX,
    response: VoteAnswerSchema,
  }),
};
