// Three nodes with mutual TLS and authentication, whose tokens last 20 seconds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { call, check, confirm, logIn, open, site } from "./site.js";

test("a login expires, is shared between tabs, and ends in all of them", async (t) => {
  await call("KV/Put", { key: "config/mailer/templates", value: { text: "dunning-2" } });
  const page = await open(t, { failures: /status of 40[01]/ });
  await page.visit("default/keys/config/mailer/templates");
  await page.getByLabel("User", { exact: true }).fill("ada");
  await page.getByLabel("Password", { exact: true }).fill("wrong");
  await page.keyboard.press("Enter");
  await page.getByRole("alert").waitFor();
  await check(page, "login");
  await logIn(page, "ada");
  await page.button("Edit").click();
  await page.getByLabel("Value").fill("unsaved");
  const tab = await page.context().newPage();
  await tab.goto(page.url());
  await tab.getByText("dunning-2").first().waitFor();
  assert.deepEqual(await page.context().cookies(), []);

  await page.sees("Your login has expired", "body");
  await check(page, "login-expired");
  await page.button("Use a token instead").click();
  const { token } = await call("Auth/Login", { name: "ada", password: site.password });
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
  await page.button("Save…").click();
  await confirm(page, "Saved at revision");
  await tab.getByText("unsaved").first().waitFor();

  await page.button("Log out").click();
  await tab.getByText("This cluster requires authentication").waitFor();
  assert.doesNotMatch(await tab.locator("body").textContent(), /unsaved/);
});
