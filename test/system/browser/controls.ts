/** The console's controls, found as a user finds them. */
import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import { darkModeProblems, problemsOn } from "./browser.ts";

export const dialogOf = (page: Page): Locator => page.getByRole("dialog").filter({ visible: true });

export const button = (within: Page | Locator, name: string): Locator =>
  within.getByRole("button", { name, exact: true });

export const click = (within: Page | Locator, name: string): Promise<void> =>
  button(within, name).click();

export const field = (within: Page | Locator, name: string): Locator =>
  within.getByRole("textbox", { name, exact: true });

export const choose = (within: Page | Locator, name: string | RegExp): Promise<void> =>
  within.getByRole("radio", { name }).check();

export const inDialog = (page: Page, text: string | RegExp): Promise<void> =>
  dialogOf(page).getByText(text).first().waitFor();

/** The accessibility checks in both themes. */
export async function check(page: Page, name: string): Promise<void> {
  expect.soft([...(await problemsOn(page)), ...(await darkModeProblems(page))], name).toEqual([]);
}
