// Uses the built site in Chromium. The Go test in test/e2e/site serves it at SITE_URL.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { slug } from "github-slugger";
import { chromium } from "playwright-core";

/** @import { TestContext } from "node:test" */
/** @import { BrowserContextOptions, Page } from "playwright-core" */

const root = "../..";
const origin = process.env.SITE_URL ?? assert.fail("run make test/e2e/site");
const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"] });
after(() => browser.close());

/**
 * Opens a browser profile for a test, which fails at any script error, console error or request to another origin.
 * @param {TestContext} t
 * @param {BrowserContextOptions} [options]
 */
async function open(t, options) {
  const context = await browser.newContext({ baseURL: origin, viewport: { width: 1440, height: 900 }, ...options });
  context.setDefaultTimeout(45_000);
  /** @type {string[]} */
  const errors = [];
  context.on("weberror", (error) => errors.push(String(error.error().stack)));
  context.on("console", (message) => ["error", "warning"].includes(message.type()) && errors.push(`${message.text()} at ${message.location().url}`));
  context.on("request", (request) => request.url().startsWith(`${origin}/`) || errors.push(`a request for ${request.url()}`));
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, []);
  });
  return context.newPage();
}

/**
 * Loads a page, and waits until its scripts have taken over.
 * @param {Page} page
 * @param {string} path
 */
async function visit(page, path) {
  await page.goto(path);
  await page.waitForFunction(() => "__vue_app__" in (document.getElementById("app") ?? {}));
}

/**
 * Checks that nothing sticks out of the window, and saves a picture if SITE_SCREENSHOTS is set.
 * @param {Page} page
 * @param {string} name
 */
async function checkFit(page, name) {
  if (process.env.SITE_SCREENSHOTS) await page.screenshot({ path: join(process.env.SITE_SCREENSHOTS, `${name}.png`), animations: "disabled" });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is too wide`);
}

/**
 * Returns the languages of the visible blocks in a page's tab groups.
 * @param {Page} page
 */
async function shownLanguages(page) {
  return [...new Set(await page.locator(".vp-code-group .blocks > div:visible > .lang").allTextContents())];
}

test("the sidebar has the headings and entries of the index", async (t) => {
  const page = await open(t);
  await visit(page, "/");
  await checkFit(page, "home");
  assert.ok(await page.locator("main img").evaluate((/** @type {HTMLImageElement} */ image) => image.decode().then(() => image.naturalWidth)));

  await page.locator(".VPNavBar").getByRole("link", { name: "Manual" }).click();
  await page.getByRole("heading", { name: "Conclave manual" }).waitFor();
  /** @param {Element[]} elements */
  const entries = (elements) => elements.map((e) => [e.textContent?.replace("\u200b", "").trim(), e.closest("a")?.href]);
  const index = await page.locator("main :is(h2, h3, ul > li > a:first-child)").evaluateAll(entries);
  assert.ok(index.length > 50);
  assert.deepEqual(await page.locator(".VPSidebar .text").evaluateAll(entries), index);

  const sidebar = page.locator(".VPSidebar");
  await sidebar.getByRole("heading", { name: "Clients", exact: true }).click();
  await sidebar.getByRole("link", { name: "Python", exact: true }).click();
  await page.waitForURL("/clients/python/");
  await sidebar.locator(".is-active", { hasText: "Python" }).waitFor();
});

test("the chosen language applies to all groups and pages", async (t) => {
  const page = await open(t);
  await visit(page, "/docs/recipes/locks.html");
  const groups = page.locator(".vp-code-group");
  assert.deepEqual(await groups.first().locator("label").allTextContents(), ["Go", "Python", "TypeScript", "Java", "CLI"]);
  assert.deepEqual(await shownLanguages(page), ["go"]);

  const tab = groups.nth(1).locator("label", { hasText: "Python" });
  await tab.evaluate((label) => label.scrollIntoView({ block: "center" }));
  const top = () => tab.evaluate((label) => label.getBoundingClientRect().top);
  const before = await top();
  await tab.click();
  assert.deepEqual(await shownLanguages(page), ["python"]);
  assert.ok(Math.abs((await top()) - before) < 2, "the tab moved");
  await checkFit(page, "tabs");

  await page.locator(".VPSidebar").getByRole("link", { name: "Elections" }).click();
  await page.getByRole("heading", { level: 1, name: "election" }).waitFor();
  assert.deepEqual(await shownLanguages(page), ["python"]);
  await visit(page, "/docs/recipes/kv.html");
  assert.deepEqual(await shownLanguages(page), ["python"]);
  await visit(page, "/docs/recipes/transfer.html"); // it has no Python
  assert.deepEqual(await shownLanguages(page), ["go"]);
});

test("braces stay text", async (t) => {
  const page = await open(t);
  for (const [path, text] of Object.entries({ "/docs/contributing/architecture.html": "{{.ImportPath}}: {{.Doc}}", "/docs/spring.html": "account/#{#id}" })) {
    await visit(page, path);
    assert.ok((await page.locator("main").innerText()).includes(text), text);
  }
});

/** Returns the pages and headings that the product's messages and alerts name, now and in each release. */
function productLinks() {
  const releases = readFileSync(join(root, "test/rig/launch/releases.txt"), "utf8").trim().split("\n");
  const files = ["*.go", "clients/*/src/*", "rpc/console/src", "deploy", ":!*_test.go", ":!test", ":!benchmarks", ":!proto"];
  const text = [[], releases].map((commits) => execFileSync("git", ["grep", "-hI", "docs/", ...commits, "--", ...files], { cwd: root, encoding: "utf8" })).join("");
  const withoutComments = text.replace(/^\s*(\/\/|#|\/?\*).*/gm, "");
  const links = withoutComments.matchAll(/(?:"([^"\\]+)\\?" in )?(docs\/[\w/-]+)\.md(#[\w-]+)?/g);
  return new Set([...links].map(([, heading, page, anchor = ""]) => `/${page}.html${heading ? `#${slug(heading)}` : anchor}`));
}

test("the links in messages and alerts work", async (t) => {
  const page = await open(t);
  const example = "/docs/operations.html#replacing-a-node";
  const links = productLinks();
  assert.ok(links.has(example) && links.has("/docs/kubernetes.html#recovering-from-quorum-loss"));
  const dead = [];
  for (const link of links) {
    const response = await page.request.get(link);
    const [, anchor] = link.split("#");
    if (!response.ok() || (anchor && !(await response.text()).includes(` id="${anchor}"`))) dead.push(link);
  }
  assert.deepEqual(dead, []);
  t.diagnostic(`${links.size} links`);

  await visit(page, example);
  await page.waitForFunction(() => Math.abs(document.getElementById("replacing-a-node")?.getBoundingClientRect().top ?? Infinity) < 200);
});

test("the search finds the page for a task among its first three results", async (t) => {
  const page = await open(t);
  await visit(page, "/docs/");
  for (const [task, want] of Object.entries({
    "restore a backup": "backup",
    "replace a node": "operations",
    "renew certificates": "maintenance",
    "fence a transaction": "database",
    "retry a job": "recipes/queue",
    "cron schedule": "recipes/schedule",
    "migrate from ShedLock": "spring",
    upgrade: "upgrading",
    "memory limit": "memory",
    "register a service": "recipes/registry",
  })) {
    await t.test(task, async (t) => {
      await page.getByRole("button", { name: "Search" }).click();
      t.after(() => page.keyboard.press("Escape"));
      const [input, results] = [page.locator("#localsearch-input"), page.locator(".VPLocalSearchBox a.result")];
      await input.clear();
      await results.first().waitFor({ state: "detached" });
      await input.fill(task);
      await results.first().waitFor();
      await checkFit(page, `search-${slug(task)}`);
      const found = await results.evaluateAll((links) => links.slice(0, 3).map((link) => link.getAttribute("href")));
      t.diagnostic(found.join(" "));
      assert.ok(found.some((href) => href?.startsWith(`/docs/${want}.html#`)), `${want} is missing`);
    });
  }
});

for (const [name, options] of Object.entries({
  light: {},
  dark: { colorScheme: /** @type {const} */ ("dark") },
  phone: { viewport: { width: 390, height: 844 } },
})) {
  test(`tables and code fit the window: ${name}`, async (t) => {
    const page = await open(t, options);
    for (const [path, element] of Object.entries({ configuration: "table", errors: "table", "recipes/mutex": ".vp-code-group" })) {
      await visit(page, `/docs/${path}.html`);
      await page.locator(element).first().evaluate((e) => scrollBy(0, e.getBoundingClientRect().top - 200));
      await checkFit(page, `${name}-${slug(path)}`);
      const scrolling = await page.locator("table").evaluateAll((tables) => tables.filter((e) => e.scrollWidth > e.clientWidth + 1).length);
      if (name !== "phone") assert.equal(scrolling, 0, `tables of ${path} are cut off`);
    }
    assert.equal(await page.locator("html.dark").count(), name === "dark" ? 1 : 0);
  });
}
