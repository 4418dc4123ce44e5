/** A mirror on AWS without a load balancer. The control machine acts as the VPC's router. */
// @module-tag extra
import { expect, test } from "vitest";
import { eventually } from "../../site/use-site.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const cloud = useCloud("npm");

test("the route follows the primary, and no commit is lost", async () => {
  const { site, workstation } = cloud;
  await cloud.startServer();
  await cloud.enableRouting();
  const output = await new Guide("cloud-providers", cloud).follow("Use a routed address");
  expect(output).toContain("Endpoint: 10.99.0.50:5432");
  const sql = cloud.sqlClient(output);
  await sql.underLoad(() => site.powerOff("node1"));
  console.log(`pause ${Math.round(sql.record.take().pauseMs)} ms`);
  await eventually(() => workstation.type("mirrorfarm status")).toContain("10.99.0.50 confirmed");
});
