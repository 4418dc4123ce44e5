import { expect, test } from "vitest";
import { referenceDocument } from "./testing/reference-document.ts";

test("docs/reference/modules.md matches the schema", async () => {
  await expect(referenceDocument()).toMatchFileSnapshot("../../docs/reference/modules.md");
});
