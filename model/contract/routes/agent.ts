import { EnrolAnswer, RenewRequest } from "../access/enrolment.ts";
import { TakeoverAnswer, TakeoverRequest } from "../agent/agent-run.ts";
import {
  CommandResults,
  CommandResultsAnswer,
  NodeCommands,
  NodeCommandsQuery,
} from "../agent/commands.ts";
import { QueryAnswer } from "../agent/node-queries.ts";
import { PublicEndpoint } from "../agent/public-endpoint.ts";
import { NodeReport, NodeReportAnswer } from "../agent/report.ts";
import { ArchiveQuery, ConfigurationQuery, NodeConfiguration } from "../cluster/configuration.ts";
import { declareRoute, Nothing } from "./route.ts";

const REPORT_BYTES_MAX = 1024 * 1024;

const BODY_BYTES_MAX = 512 * 1024;

export const agentApi = {
  publicEndpoint: declareRoute("GET", "/v1/nodes/web-door", {
    role: "none",
    response: PublicEndpoint,
  }),
  renewCertificate: declareRoute("POST", "/v1/nodes/self/certificate", {
    role: "node",
    body: RenewRequest,
    bodyBytesMax: 32_768,
    response: EnrolAnswer,
  }),
  takeover: declareRoute("POST", "/v1/nodes/self/takeover", {
    role: "node",
    body: TakeoverRequest,
    bodyBytesMax: 32_768,
    response: TakeoverAnswer,
  }),
  configuration: declareRoute("GET", "/v1/nodes/self/configuration", {
    role: "node",
    query: ConfigurationQuery,
    response: NodeConfiguration,
  }),
  moduleArchive: declareRoute("GET", "/v1/nodes/self/modules/:m/archive", {
    role: "node",
    query: ArchiveQuery,
    response: "application/zip",
  }),
  report: declareRoute("POST", "/v1/nodes/self/report", {
    role: "node",
    body: NodeReport,
    bodyBytesMax: REPORT_BYTES_MAX,
    response: NodeReportAnswer,
  }),
  pollCommands: declareRoute("GET", "/v1/nodes/self/commands", {
    role: "node",
    query: NodeCommandsQuery,
    response: NodeCommands,
  }),
  sendResults: declareRoute("POST", "/v1/nodes/self/commands", {
    role: "node",
    body: CommandResults,
    response: CommandResultsAnswer,
  }),
  sendQueryAnswer: declareRoute("POST", "/v1/nodes/self/answers", {
    role: "node",
    body: QueryAnswer,
    bodyBytesMax: BODY_BYTES_MAX,
    response: Nothing,
  }),
};
