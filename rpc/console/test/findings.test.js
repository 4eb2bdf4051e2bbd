// Every finding can be reached, and nothing that is outdated or unknown looks current.
import assert from "node:assert/strict";
import { test } from "node:test";
import { check, checkFit, newNamespace, open, until } from "./site.js";

const failures = /status of 503|ERR_INTERNET_DISCONNECTED/;
const healthy = /All members are up|Nothing (in .* )?needs attention|Needs attention\s*0|In sync|Tolerates|Live/;

test("a page without findings does not look healthy while it is disconnected", async (t) => {
  const page = await open(t, { failures });
  await page.visit("");
  await page.sees("Nothing needs attention");
  await page.context().setOffline(true);
  await page.sees("The state of the cluster is unknown");
  await page.sees("The current findings are unknown");
  assert.doesNotMatch(await page.locator("main").innerText(), healthy);
  await check(page, "unknown-overview");
  await page.getByRole("link", { name: /^Members/ }).click();
  await page.sees("Unknown", ".stale table");
  assert.doesNotMatch(await page.locator("main").innerText(), healthy);
});

test("the last findings stay in gray, and the banner stays in view", async (t) => {
  const ns = await newNamespace();
  for (let i = 0; i < 25; i++) await ns.kill("mail", "x", "full");
  const page = await open(t, { failures });
  await page.visit("");
  await page.sees("25 jobs are dead");
  await page.route("**/GetOverview", (route) => (route.request().postDataBuffer().includes(ns.name) ? route.fulfill({ status: 503 }) : route.continue()));
  await page.sees("25 jobs are dead", ".stale");
  await page.unrouteAll();
  await page.locator(".stale").first().waitFor({ state: "detached" });

  await page.context().setOffline(true);
  await page.waitForEvent("requestfailed", (request) => request.url().endsWith("GetOverview") && request.postDataBuffer().includes(ns.name));
  await page.sees("25 jobs are dead", ".content.stale");
  assert.doesNotMatch(await page.locator("main").innerText(), healthy);
  await check(page, "outdated-overview");
  await page.getByRole("link", { name: /^Members/ }).click();
  await page.sees("Unknown", "table");
  await page.getByRole("link", { name: "Overview" }).click();
  await page.sees("25 jobs are dead", ".content.stale");
  await page.context().setOffline(false);

  await page.setViewportSize({ width: 390, height: 720 });
  await page.visit(`${ns.name}/queues/mail?tab=dead&job=1`);
  await page.button("Retry…").scrollIntoViewIfNeeded();
  await page.context().setOffline(true);
  const { y } = await page.locator(".banner").boundingBox();
  assert.ok(y >= 0 && y < 720 && (await page.evaluate(() => scrollY)) > 720, `the banner is at ${y}`);
  await checkFit(page, "banner-phone");
  await ns.api("QueueAdmin/PurgeQueue", { queue: "mail" });
});

test("under the pointer, a resolved finding is marked and a new one appears", async (t) => {
  const ns = await newNamespace();
  await ns.kill("old", "x", "full");
  const page = await open(t);
  await page.visit(ns.name);
  const old = page.locator("a.finding", { hasText: "dead in old" });
  await old.hover();
  await ns.api("QueueAdmin/PurgeQueue", { queue: "old" });
  await ns.kill("new", "x", "full");
  await old.getByText("No longer listed").waitFor();
  await page.sees("dead in new");
  await check(page, "resolved-finding");
  await page.mouse.move(0, 0);
  await old.waitFor({ state: "detached" });
});

test("a paused page says so, and its clock matches the data that it loads", async (t) => {
  const ns = await newNamespace();
  await ns.api("Queue/Enqueue", { queue: "q" });
  const page = await open(t);
  await page.visit(`${ns.name}/queues/q`);
  await page.sees("1 of 1 job");
  await page.button("Live").click();
  await page.sees("Updates are paused", ".banner");
  await check(page, "paused");
  const { jobId } = await ns.api("Queue/Enqueue", { queue: "q" });
  const { enqueued } = (await ns.api("Queue/GetJob", { queue: "q", jobId })).job;
  await until(() => Date.now() > Date.parse(enqueued) + 2000);
  await page.visit(`${ns.name}/queues/q?job=${jobId}`);
  await page.sees(/· [2-9][\d.]*s ago|· \d\ds ago/, "dl");
  await page.sees("2 of 2 jobs");
});

test("the overview leads to every finding, with its whole text", async (t) => {
  const ns = await newNamespace();
  const queues = Array.from({ length: 45 }, (_, i) => `q${i}`);
  for (const queue of queues) await ns.kill(queue, "x", "It went wrong. ".repeat(40));
  const page = await open(t, { viewport: { width: 390, height: 720 } });
  await page.visit("default/locks");
  await page.getByRole("link", { name: "Overview" }).click();
  await page.sees(`Namespace ${ns.name}`);
  assert.equal(await page.locator(".finding small").evaluateAll((texts) => texts.filter((e) => e.scrollHeight > e.clientHeight + 1).length), 0);
  const seen = new Set();
  for (const more = page.getByRole("link", { name: /^Show \d+ more finding/ }); ; ) {
    const links = await page.locator(`a.finding:not(.gone)[href^="#/${ns.name}/queues/"]`).evaluateAll((all) => all.map((a) => a.hash.split(/[/?]/)[3]));
    for (const queue of links) seen.add(queue);
    if (!(await more.count())) break;
    const to = await more.getAttribute("href");
    await more.click();
    await page.locator(`a[href="${to}"]`).waitFor({ state: "detached" });
    await page.sees("is dead in");
    if (to.includes("skip=")) await page.waitForFunction(() => scrollY === 0);
    await checkFit(page, "more-findings");
  }
  assert.deepEqual([...seen].sort(), queues.sort());
});
