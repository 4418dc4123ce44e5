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
  publicEndpoint: declareRoute("GET", "/v1/nodes/web-door", { response: PublicEndpoint }),
  renewCertificate: declareRoute("POST", "/v1/nodes/self/certificate", {
    body: RenewRequest,
    bodyBytesMax: 32_768,
    response: EnrolAnswer,
  }),
  takeover: declareRoute("POST", "/v1/nodes/self/takeover", {
    body: TakeoverRequest,
    bodyBytesMax: 32_768,
    response: TakeoverAnswer,
  }),
  configuration: declareRoute("GET", "/v1/nodes/self/configuration", {
    query: ConfigurationQuery,
    response: NodeConfiguration,
  }),
  moduleArchive: declareRoute("GET", "/v1/nodes/self/modules/:m/archive", {
    query: ArchiveQuery,
    response: "application/zip",
  }),
  report: declareRoute("POST", "/v1/nodes/self/report", {
    body: NodeReport,
    bodyBytesMax: REPORT_BYTES_MAX,
    response: NodeReportAnswer,
  }),
  pollCommands: declareRoute("GET", "/v1/nodes/self/commands", {
    query: NodeCommandsQuery,
    response: NodeCommands,
  }),
  sendResults: declareRoute("POST", "/v1/nodes/self/commands", {
    body: CommandResults,
    response: CommandResultsAnswer,
  }),
  sendQueryAnswer: declareRoute("POST", "/v1/nodes/self/answers", {
    body: QueryAnswer,
    bodyBytesMax: BODY_BYTES_MAX,
    response: Nothing,
  }),
};
