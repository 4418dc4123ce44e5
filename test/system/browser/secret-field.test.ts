// @module-tag extra
import { expect, onTestFinished, test } from "vitest";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { HAS_CHROMIUM, problemsOn, SKIP_NOTE } from "./browser.ts";
import { DIST } from "./built-console.ts";
import { useBrowser } from "./use-browser.ts";

const XML = '<safe><parameter name="word" type="secret" default=""/><service mode="light"/></safe>';

const openPage = useBrowser();

test.skipIf(!HAS_CHROMIUM)(
  `a secret is hidden, and sent exactly as typed${SKIP_NOTE}`,
  async () => {
    const server = await TestServer.start({ consoleFolder: DIST });
    onTestFinished(() => server.stop());
    await server.admin("POST", "/v1/clusters/prod/modules/app/versions", {
      base: { template: "mirror" },
      files: { "conf/userconfig.xml": XML },
      values: { word: "Plum7Orchard" },
    });
    const { page } = await openPage();
    await page.goto(`${server.served.apiUrl}/c/prod/modules/app?secret=${server.secret}`);
    await page.getByRole("tab", { name: "Configuration" }).click();
    const input = page.getByLabel("word", { exact: true });
    expect(await input.getAttribute("placeholder")).toBe("Set (hidden)");
    expect(await input.getAttribute("type")).toBe("password");
    expect(await page.content()).not.toContain("Orchard");
    expect(await problemsOn(page)).toEqual([]);
    const sentValues = async (): Promise<unknown> => {
      const request = await page.waitForRequest(
        (sent) => sent.postData()?.includes('"word"') === true,
      );
      return request.postDataJSON().values;
    };
    const typed = sentValues();
    await input.fill(" Tr%ub%4dor ");
    expect(await typed).toEqual({ word: " Tr%ub%4dor " });
    const cleared = sentValues();
    await page.getByRole("button", { name: "Clear word" }).click();
    expect(await cleared).toEqual({ word: null });
  },
  180_000,
);
