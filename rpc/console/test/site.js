// What the browser tests share. The Go tests in test/e2e/console start the nodes and describe them.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { dirname, join } from "node:path";
import { after } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import axe from "axe-core";
import { chromium } from "playwright-core";

export const site = JSON.parse(process.env.CONSOLE_SITE);
const patienceMs = 45_000;

/** Repeats a check until it returns a true value, and returns that. */
export async function until(check, what) {
  for (const deadline = Date.now() + patienceMs; ; await pause(50)) {
    const result = await check();
    if (result) return result;
    assert.ok(Date.now() < deadline, `timed out waiting for ${what ?? check}`);
  }
}

/** Calls the API as curl does, as root if there are users. */
export function call(method, request = {}, node = site.nodes[0]) {
  const options = { method: "POST", headers: { "Content-Type": "application/json" } };
  if (site.cert) Object.assign(options, { cert: readFileSync(site.cert), key: readFileSync(site.key), auth: `root:${site.password}` });
  return new Promise((resolve, reject) => {
    const sent = (site.cert ? https : http).request(`${node.url}/conclave.v1.${method.replace("/", "Service/")}`, options, async (response) => {
      const body = JSON.parse(Buffer.concat(await response.toArray()));
      if (response.statusCode === 200) resolve(body);
      else reject(new Error(`${method}: ${body.message}`));
    });
    if (request.waitForever) sent.on("socket", (socket) => socket.unref()); // it must not keep the tests running
    sent.on("error", reject).end(JSON.stringify(request));
  });
}

let namespaces = 0;

/** Creates a namespace, and returns functions that work in it. */
export async function newNamespace() {
  const name = `test-${++namespaces}`;
  await call("Namespace/CreateNamespace", { name });
  const api = (method, request) => call(method, { namespace: name, ...request });
  const session = async (identity, card) => (await api("Lease/GrantLease", { ttl: "600s", card: { identity, ...card } })).leaseId;
  /** Joins a wait queue, and returns once the wait is visible. */
  const wait = async (method, request, get) => {
    const waiting = async () => Number(Object.values(await api(get, { name: request.name })).at(-1).waiting ?? 0);
    const before = await waiting();
    api(method, { ...request, waitForever: true }).catch(() => {}); // it ends with the node
    await until(async () => (await waiting()) > before);
  };
  const kill = async (queue, body, reason) => {
    const { jobId } = await api("Queue/Enqueue", { queue, body: { text: body } });
    await api("Queue/BuryJob", { queue, jobId, reason });
    return jobId;
  };
  return { name, api, session, wait, kill };
}

/** Runs a command line that the page has shown. */
export async function shell(line) {
  const env = { ...process.env, PATH: `${dirname(site.binary)}:${process.env.PATH}` };
  return (await promisify(execFile)("bash", ["-c", line], { env, timeout: patienceMs })).stdout;
}

/** Waits for a record of the audit log. */
export function audited(what, user) {
  const records = () => readFileSync(site.auditLog, "utf8").split("\n").filter(Boolean).map((line) => JSON.parse(line));
  return until(() => records().find((r) => r.result === "done" && r.what.includes(what) && (!user || r.user === user)), `the audit record ${what}`);
}

const browser = await chromium.launch({
  executablePath: "/usr/bin/chromium",
  args: ["--host-resolver-rules=MAP console.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"],
});
after(() => browser.close());

/**
 * Opens a browser profile for a test, which fails at any script error, console error, policy violation
 * or request to another origin. Chromium logs every failed request, so a test lists those that it causes.
 */
export async function open(t, { origin = site.nodes[0].url, failures, ...options } = {}) {
  const clientCertificates = site.cert ? site.nodes.map(({ url }) => ({ origin: url, certPath: site.cert, keyPath: site.key })) : [];
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, clientCertificates, ...options });
  context.setDefaultTimeout(patienceMs);
  const errors = [];
  context.on("weberror", (error) => errors.push(String(error.error().stack)));
  context.on("console", (message) => {
    const text = message.text();
    if (["error", "warning"].includes(message.type()) && !(text.startsWith("Failed to load resource") && failures?.test(text))) errors.push(`${text} at ${message.location().url}`);
  });
  context.on("request", (request) => request.url().startsWith(origin) || errors.push(`a request for ${request.url()}`));
  context.on("dialog", (dialog) => errors.push(`a native dialog: ${dialog.message()}`));
  await context.addInitScript(() => {
    addEventListener("securitypolicyviolation", (event) => console.error(`CSP violation: ${event.violatedDirective}`));
    addEventListener("copy", (event) => Object.assign(window, { copied: event.clipboardData.getData("text/plain") }));
  });
  const page = await context.newPage();
  t.after(async () => {
    if (process.env.CONSOLE_SCREENSHOTS) await screenshot(page, `end-${t.name}`);
    await context.close();
    assert.deepEqual(errors, []);
  });
  return Object.assign(page, {
    visit: (path) => page.goto(`${origin}/console/#/${path}`),
    sees: (text, within = "main") => page.locator(within).getByText(text).filter({ visible: true }).first().waitFor(),
    button: (name) => page.getByRole("button", { name }).first(),
  });
}

async function screenshot(page, name) {
  mkdirSync(process.env.CONSOLE_SCREENSHOTS, { recursive: true });
  await page.screenshot({ path: join(process.env.CONSOLE_SCREENSHOTS, `${name.replace(/\W+/g, "-")}.png`) });
}

/** Checks that nothing sticks out of the window or is cut off by its card. */
export async function checkFit(page, name) {
  const wide = await page.evaluate(() => {
    const elements = [document.documentElement, ...document.querySelectorAll(".card, dialog")];
    return elements.filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => `${e.tagName} ${e.textContent.slice(0, 40)}`);
  });
  if (process.env.CONSOLE_SCREENSHOTS) await screenshot(page, name);
  assert.deepEqual(wide, [], `${name} is too wide`);
}

/** Checks the fit and the accessibility of the page. */
export async function check(page, name) {
  await checkFit(page, name);
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => axe.run({ preload: false, resultTypes: ["violations"] }));
  assert.deepEqual(violations.map((v) => `${v.id}: ${v.nodes.slice(0, 2).map((n) => `${n.html.slice(0, 200)} ${n.failureSummary}`)}`), [], `${name} has axe violations`);
}

/** Copies the command of the open dialog. */
export async function copyCommand(page) {
  await page.getByRole("dialog").getByRole("button", { name: "Copy command" }).click();
  return page.evaluate(() => window.copied);
}

/** Closes the open dialog with its button. */
export function dismiss(page) {
  return page.getByRole("dialog").getByRole("button", { name: /^(Close|Discard)$/ }).click();
}

/** Confirms the open dialog, and waits for the message that follows. */
export async function confirm(page, outcome) {
  await page.locator("dialog button[type=submit]").click();
  await page.sees(outcome, "body");
}

export async function logIn(page, user) {
  await page.getByLabel("User", { exact: true }).fill(user);
  await page.getByLabel("Password", { exact: true }).fill(site.password);
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByRole("dialog", { name: "Log in" }).waitFor({ state: "detached" });
}
