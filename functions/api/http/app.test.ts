import { expect, test } from "vitest";
import { type ApiFailure, invalidField } from "#model/contract/errors.ts";
import { ok } from "#model/shared/result.ts";
import { systemRandom } from "../../state/system-ports.ts";
import { buildApp } from "./app.ts";

const appWith = (refusal: ApiFailure | null) =>
  buildApp({
    routes: [],
    authenticate: async () => ok({ kind: "nobody" }),
    validateHeaders: () => refusal,
    headers: () => ({}),
    audit: null,
    addressOf: () => "",
    random: systemRandom,
    logger: { log: () => {} },
  });

test("adding a route outside the route table throws", () => {
  const app = appWith(null);
  expect(() => app.get("/v1/forgotten", (c) => c.text("open"))).toThrow();
});

test("an overlong refusal is sent within the limits of clients, and without its log note", async () => {
  const long = "x".repeat(5000);
  const details = Array.from({ length: 61 }, () => long);
  const refusal = { ...invalidField("node", long, long), details, logNote: "private" };
  const response = await appWith(refusal).request("/v1/clusters");
  const sentence = `${"x".repeat(999)}…`;
  expect(await response.json()).toEqual({
    code: "badRequest",
    message: sentence,
    remedy: sentence,
    requestId: expect.any(String),
    details: Array.from({ length: 60 }, () => `${"x".repeat(3999)}…`),
    fields: [{ field: "node", message: sentence }],
  });
});
