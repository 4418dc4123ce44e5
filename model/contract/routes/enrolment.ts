/** The routes by which a node joins or recovers a cluster, on the agent listener. */
import * as z from "zod/mini";
import { AttestedJoinRequest, ChallengeAnswer } from "../access/attested-join.ts";
import { EnrolAnswer, EnrolRequest } from "../access/enrolment.ts";
import { RECOVERY_REQUEST_BYTES_MAX, RecoveryPiece, RecoveryRequest } from "../agent/recovery.ts";
import { PieceAnswer } from "../cluster/configuration.ts";
import { declareRoute, Nothing } from "./route.ts";

export const enrolmentApi = {
  installer: declareRoute("GET", "/v1/nodes/installer", { role: "none", response: "text/plain" }),
  challenge: declareRoute("POST", "/v1/nodes/challenge", {
    role: "none",
    body: z.object({}),
    bodyBytesMax: 2,
    response: ChallengeAnswer,
  }),
  attest: declareRoute("POST", "/v1/nodes/attest", {
    role: "none",
    body: AttestedJoinRequest,
    bodyBytesMax: 65_536,
    response: EnrolAnswer,
  }),
  enrol: declareRoute("POST", "/v1/nodes/enrol", {
    role: "none",
    body: EnrolRequest,
    bodyBytesMax: 32_768,
    response: EnrolAnswer,
  }),
  recover: declareRoute("POST", "/v1/nodes/recovery", {
    role: "none",
    body: RecoveryRequest,
    bodyBytesMax: RECOVERY_REQUEST_BYTES_MAX,
    response: Nothing,
  }),
  uploadRecoveryPiece: declareRoute("POST", "/v1/nodes/recovery/pieces", {
    role: "none",
    body: RecoveryPiece,
    bodyBytesMax: RECOVERY_REQUEST_BYTES_MAX,
    response: PieceAnswer,
  }),
};
