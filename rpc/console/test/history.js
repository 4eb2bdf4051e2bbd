// The history, and the faults around it, in a browser.
import assert from "node:assert/strict";
import { test } from "node:test";
import { check, newNamespace, open, until } from "./site.js";

test("an election says why its leader changed, and a search finds it afterwards", async (t) => {
  const [ns, page] = [await newNamespace(), await open(t)];
  const campaign = async (identity) => {
    const leaseId = await ns.session(identity, { host: "host-1", pid: 7 });
    await ns.api("Election/Campaign", { name: "past-scheduler", leaseId });
    return leaseId;
  };
  await campaign("first");
  await ns.api("Election/HandOver", { name: "past-scheduler", reason: "maintenance", actor: "ada", now: true });
  const crashed = (await ns.api("Lease/GrantLease", { ttl: "2s", card: { identity: "second" } })).leaseId;
  await ns.api("Election/Campaign", { name: "past-scheduler", leaseId: crashed });
  await page.visit(`${ns.name}/elections/past-scheduler?span=1m`);
  await page.sees(/second led election past-scheduler for .*: session expired/i, "dl");
  await page.sees("Handed over by ada: maintenance", ".records");
  const third = await campaign("third");
  await page.sees("Has not ended", ".records");
  await check(page, "history");
  await page.getByRole("link", { name: "Earlier" }).click();
  await page.sees("Nothing is on record in this period");
  await page.getByLabel("Go to a time").fill(new Date(Date.now() - new Date().getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace(/:00$/, ""));
  await page.sees("Handed over by ada: maintenance", ".records");

  await ns.api("Lease/RevokeLease", { leaseId: third });
  await page.visit("default?scope=all");
  await page.sees("Needs attention");
  await page.keyboard.press("/");
  await page.getByLabel("Name or holder").fill("PAST-sched");
  await page.getByRole("link", { name: /past-scheduler.*history/ }).click();
  await page.sees("Session closed", ".records");
});

test("the table says when each record ended, also a status", async (t) => {
  const [ns, page] = [await newNamespace(), await open(t)];
  const instance = { service: "web", id: "w1" };
  await ns.api("Registry/RegisterInstance", { instance: { ...instance, address: "10.0.0.7:80", leaseId: await ns.session("first") } });
  await ns.api("Registry/UpdateInstance", { ...instance, status: "INSTANCE_STATUS_DRAINING" });
  await ns.api("Registry/DeregisterInstance", instance);
  await page.visit(`${ns.name}/services/web?span=1m`);
  await page.sees("Became draining", ".records");
  assert.equal(await page.locator(".records th:nth-child(2)").textContent(), "Ended");
  const ends = await page.locator(".records td:nth-child(2)").allTextContents();
  assert.deepEqual(ends.map((text) => /\d:\d\d.* after /.test(text)), [true, true], ends.join());
  await check(page, "history of a service");
});

test("a paused lane is visible at its queue, and a dialog does not end a newer pause", async (t) => {
  const [ns, page] = [await newNamespace(), await open(t, { failures: /40\d/ })];
  await ns.api("Queue/Enqueue", { queue: "q", lane: "later", delay: "3600s" });
  await page.visit(`${ns.name}/queues/q?tab=lanes`);
  await page.button("Pause by name…").click();
  await page.getByLabel("Lane", { exact: true }).fill("later");
  await page.button("Pause lane").click();
  await page.sees("1 paused lane", ".title");

  await ns.api("QueueFlow/PauseQueue", { queue: "q", reason: "old" });
  await page.button("Resume…").click();
  await page.sees("old", "dialog");
  await ns.api("QueueFlow/PauseQueue", { queue: "q", reason: "new" });
  await page.button("Resume queue").click();
  await page.sees(/somebody else has paused the queue/i, "dialog");
  assert.equal((await ns.api("Queue/GetQueue", { queue: "q" })).stats.pause.reason, "new");
});

test("a diff shows a change at the end of a long line, and joiners that spell a name are not escaped", async (t) => {
  const [ns, page] = [await newNamespace(), await open(t)];
  const key = "👩\u200d💻 می\u200cخواهم a\u200db";
  for (const last of ["old", "new"]) await ns.api("KV/Put", { key, value: { text: `${"x".repeat(42_000)} ${last}` } });
  await page.visit(`${ns.name}/keys/${encodeURIComponent(key)}`);
  await until(async () => (await page.locator(".diff mark").allTextContents()).join("") === "oldnew");
  assert.deepEqual(await page.locator("h1 .control").allTextContents(), ["\\u{200d}"]);
});
