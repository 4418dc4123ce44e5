import { expect, test } from "vitest";
import { referenceDocument } from "./reference-document.ts";

test("docs/reference/modules.md says what the table says", async () => {
  await expect(referenceDocument()).toMatchFileSnapshot("../../docs/reference/modules.md");
});
