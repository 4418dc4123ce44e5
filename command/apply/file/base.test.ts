import { expect, test } from "vitest";
import { baseOf, staleKeys } from "./base.ts";

const EXPORTED = { maintenanceWindow: "Sun 02:00-04:00", users: { ann: "admin" } };
/** The format of the files that users have stored. */
const BASE = { settings: "v1:cWEr6WgJ9xRtcQZPZoT6tak4Ltak4L" };

test("an export writes the stored format", () => {
  expect(baseOf(EXPORTED, true)).toEqual(BASE);
});

test.each([
  [{ ann: "admin" }, []],
  [{ ann: "viewer" }, ["users.ann has been changed since the export"]],
  [{}, ["users.ann has been removed since the export"]],
  [{ ann: "admin", bob: "viewer" }, ["users.bob has been added since the export"]],
])("the live users %j conflict with an edited file: %j", (users, conflicts) => {
  const declared = { users: { ann: "operator", bob: "operator" } };
  expect(staleKeys(BASE, declared, { users }, ["users"])).toEqual(conflicts);
});
