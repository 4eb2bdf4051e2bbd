// Three nodes with mutual TLS and authentication, on which the demo runs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { testActions } from "./actions.js";
import { demoScreens } from "./screens.js";
import { audited, call, check, confirm, logIn, open, site, until } from "./site.js";

/** Opens a page and logs in. */
async function enterAs(user, t, path, failures = /^$/, node = site.nodes[0]) {
  const page = await open(t, { origin: node.url, failures: new RegExp(`status of 401|${failures.source}`) });
  await page.visit(path);
  await logIn(page, user);
  return page;
}

testActions((...args) => enterAs("root", ...args), "root");

test("root sees every screen", async (t) => {
  const screens = await demoScreens();
  const page = await enterAs("root", t, "default");
  for (const [, path, text] of screens) {
    await page.visit(`default/${path}`);
    await page.sees(text);
  }
  await page.visit("default/users/ada");
  await page.sees("config/mailer/*");
  await check(page, "users-root");
});

test("a narrow role sees only what it may read", async (t) => {
  const screens = await demoScreens();
  const page = await enterAs("ada", t, "", /status of 403/);
  await page.sees("jobs are dead in");
  await page.sees("this user lacks the permission to read");
  const readable = ["overview", "queue-dead", "queue-workers", "keys", "key", "members"];
  const hidden = /fx\/rates|rates-sync|pdf\/render|exports|webhooks|billing-run|invoice-numbers|sepa-instant|192\.0\.2|day-close|test-\d/;
  for (const [name, path, text] of screens) {
    await page.visit(`default/${path}`);
    await page.locator("h1").first().waitFor();
    if (readable.includes(name)) await page.sees(text);
    await until(async () => !(await page.locator(".loading").count()), name);
    const own = path.split("?")[0].split("/").slice(1).join("/");
    assert.doesNotMatch((await page.locator("body").textContent()).replaceAll(own || "\0", ""), hidden, name);
  }
  await page.visit("default/locks");
  await page.sees("2 of 2");
  await page.visit("default/elections");
  await page.sees("You do not have permission");
  await page.visit("default/locks/fx/rates");
  await page.sees('may not read mutex "fx/rates"');
  await check(page, "forbidden");

  await page.visit("default/locks/ledger/eu-west");
  await page.sees("It blocks 7 waiters");
  await page.button("Break lock…").click({ force: true });
  await page.sees("This needs the admin permission");
  await check(page, "narrow-lock");
  await page.visit("default/locks/payouts/batch-91");
  await page.button("Break lock…").click();
  await page.getByLabel("Reason").fill("late");
  await confirm(page, "The hold was broken.");
  await audited('break mutex "payouts/batch-91": late', "ada");
});

test("the page survives its leader, and says when the quorum or its node is gone", async (t) => {
  const { leader } = await call("Cluster/GetStatus", { ofNamespace: "default" });
  const [first, own, last] = [...site.nodes].sort((a, b) => (b.name === leader) - (a.name === leader));
  // The node's 503 and the browser's own timeouts are expected.
  const page = await enterAs("root", t, "default/counters", /status of 50[234]|ERR_/, own);
  const value = async () => Number((await page.locator("tbody td").last().textContent()).replace(",", ""));
  process.kill(first.pid, "SIGKILL");
  const added = await until(() => call("Counter/AddCounter", { name: "invoice-numbers", delta: 1000 }, own).catch(() => undefined));
  await until(async () => (await value()) >= Number(added.after));
  await page.getByRole("link", { name: "Overview" }).click();
  await page.sees("1 member is unreachable");

  process.kill(last.pid, "SIGKILL");
  await page.sees("The cluster has no quorum", ".banner");
  await page.sees("jobs are dead in");
  await check(page, "no-quorum");
  await page.reload();
  await page.getByRole("link", { name: /^Members/ }).click();
  await until(async () => (await page.getByText("Unreachable").count()) === 2);
  const newcomer = await open(t, { origin: own.url, failures: /status of (401|50[234])|ERR_/ });
  await newcomer.visit("default");
  await newcomer.getByLabel("User", { exact: true }).fill("root");
  await newcomer.getByLabel("Password", { exact: true }).fill(site.password);
  await newcomer.keyboard.press("Enter");
  await newcomer.sees("A login needs a quorum", "body");

  process.kill(own.pid, "SIGKILL");
  await page.sees(`Disconnected from ${own.name}`);
  assert.equal(await page.locator(".banner a").first().getAttribute("href"), `${site.nodes.find((n) => n !== own).url}/console/#/default/members`);
});
