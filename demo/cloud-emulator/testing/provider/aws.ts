/** Emulates the AWS calls that the CDK CLI, the product and the live test make. Only the operator may do everything. */

import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { Hono } from "hono";
import { account, EBS_KEY } from "./account.ts";
import { AUTO_SCALING, EC2 } from "./auto-scaling.ts";
import { clusterPolicyOf, ROLES } from "./aws-roles.ts";
import { isHealthy } from "./balancer.ts";
import { awsQuota, EC2_CATALOG, awsXml as xml } from "./catalog.ts";
import { BOOTSTRAP_VERSION, CLOUDFORMATION, stackKey, stacks, TOOLKIT } from "./cloudformation.ts";
import { vms } from "./compute.ts";
import { controlPlane } from "./control-plane.ts";
import { isDescribed, refusalUnder, runDescribed } from "./elastic-ips.ts";
import { interfaces } from "./existing-aws.ts";
import { EXISTING_NODES } from "./existing-vms.ts";
import { ACCOUNT, type Actions, addressOf, REGION } from "./layout.ts";
import { ROUTES } from "./routes.ts";
import { answerForServer } from "./server/aws.ts";
import { STORAGE } from "./storage.ts";

const ACTIONS: Actions = {
  ...CLOUDFORMATION,
  ...EC2,
  ...AUTO_SCALING,
  ...EC2_CATALOG,
  ...ROUTES,
  ...ROLES,
  GetCallerIdentity: () => ({ Account: ACCOUNT, Arn: `arn:aws:iam::${ACCOUNT}:user/operator` }),
  DescribeTargetHealth: () => ({
    TargetHealthDescriptions: (interfaces.length > 0 ? EXISTING_NODES : [...vms.keys()]).map(
      (node) => ({
        Target: { Id: addressOf(node) },
        TargetHealth: isHealthy(node)
          ? { State: "healthy" }
          : { State: "unhealthy", Reason: "Target.FailedHealthChecks" },
      }),
    ),
  }),
};

function requireAllowed(action: string): void {
  if (account.deniedActions.includes(action))
    throw new Error(`arn:aws:iam::${ACCOUNT}:user/operator is not authorized to perform ${action}`);
}

mkdirSync("s3");
const uploadParts = new Map<string, Buffer[]>();

export const aws = new Hono({ strict: false })
  .onError(({ message }, c) => {
    if (message !== "DryRunOperation") console.error(message);
    const __type = / not found/.test(message) ? "ResourceNotFoundException" : "ValidationException";
    if (c.req.header("x-amz-target")) return c.json({ __type, message }, 400);
    if (message === "DryRunOperation")
      return c.body(xml({ Response: { Errors: { Error: { Code: message } } } }), 412);
    const error = {
      Error: { Code: /^[\w.]+$/.test(message) ? message : "ValidationError", Message: message },
    };
    const isEc2 = c.req.header("authorization")?.includes("/ec2/");
    return c.body(xml(isEc2 ? { Response: { Errors: error } } : { ErrorResponse: error }), 400);
  })
  .post("/", async (c) => {
    const region = c.req.header("authorization")?.split("/")[2] ?? REGION;
    if (c.req.header("x-amz-target") === "AmazonSSM.GetParameter") {
      return stacks.has(stackKey(TOOLKIT, region))
        ? c.json({ Parameter: { Value: BOOTSTRAP_VERSION } })
        : c.json({ __type: "ParameterNotFound" }, 400);
    }
    if (c.req.header("x-amz-target")?.endsWith(".GetServiceQuota"))
      return c.json(awsQuota(await c.req.json()));
    const target = c.req.header("x-amz-target")?.split(".")[1] ?? "";
    requireAllowed(target);
    const storage = { ...STORAGE, ...EBS_KEY }[target];
    if (storage !== undefined) return c.json(await storage(await c.req.json()));
    const request = { method: "POST", url: "/", headers: c.req.header(), body: await c.req.text() };
    const { Action = "", ...input } = Object.fromEntries(new URLSearchParams(request.body));
    requireAllowed(Action);
    const key = /Credential=([^/]*)/.exec(c.req.header("authorization") ?? "")?.[1] ?? "";
    const policy = clusterPolicyOf(key);
    const refusal = policy && refusalUnder(policy, request);
    if (refusal) console.error(`AWS has refused ${request.body}`);
    const described = refusal ?? (isDescribed(Action) ? runDescribed(request) : null);
    if (described !== null) return new Response(described.body, described);
    const result =
      (await answerForServer(Action, input)) ??
      (await ACTIONS[Action]?.({ ...input, region, key }));
    if (result === undefined) throw new Error(`${Action} is not emulated`);
    const root = `${Action}Response`;
    return c.body(
      c.req.header("authorization")?.includes("/ec2/") || Action in ROUTES
        ? xml({ [root]: result }, "item")
        : xml({ [root]: { [`${Action}Result`]: result } }),
    );
  })
  .get("/2016-08-19/account-settings", (c) =>
    c.json({ AccountLimit: { ConcurrentExecutions: 10 } }),
  )
  .post("/2015-03-31/functions/:name{api\\w+}/invocations", async (c) =>
    Response.json(await controlPlane?.invoke("api", await c.req.json())),
  )
  .get("/:bucket", (c) => {
    const Key = c.req.query("prefix");
    return c.body(
      xml({ Result: existsSync(`s3/${Key}`) ? { Contents: { Key, Size: 1000 } } : {} }),
    );
  })
  .put("/:bucket/:key", async (c) => {
    const bytes = Buffer.from(await c.req.arrayBuffer());
    const upload = uploadParts.get(c.req.query("uploadId") ?? "");
    if (upload === undefined) writeFileSync(`s3/${c.req.param("key")}`, bytes);
    else upload[Number(c.req.query("partNumber")) - 1] = bytes;
    return c.body("", 200, { etag: '"0"' });
  })
  .post("/:bucket/:key", (c) => {
    const key = c.req.param("key");
    if (c.req.query("uploadId"))
      writeFileSync(`s3/${key}`, Buffer.concat(uploadParts.get(key) ?? []));
    uploadParts.set(key, []);
    return c.body(xml({ Result: { UploadId: key } }));
  });
