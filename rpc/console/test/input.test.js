// Input is never lost or changed silently, and a rejected form can be corrected.
import assert from "node:assert/strict";
import { test } from "node:test";
import { check, confirm, dismiss, newNamespace, open } from "./site.js";

test("leaving an edited key asks first", async (t) => {
  const ns = await newNamespace();
  await ns.api("KV/Put", { key: "k", value: { text: "old" } });
  const page = await open(t);
  await page.visit(`${ns.name}/keys`);
  await page.locator("tbody a").click();
  await page.button("Edit").click();
  await page.getByLabel("Value").fill("mine");
  const url = page.url();
  const follow = () => page.getByRole("link", { name: /^Locks/ }).click();
  for (const leave of [() => page.goBack(), follow, () => page.getByLabel("Namespace").selectOption("default")]) {
    await leave();
    await page.button("Keep editing").waitFor();
    await check(page, "discard");
    await page.button("Keep editing").click();
    assert.deepEqual([page.url(), await page.getByLabel("Value").inputValue(), await page.getByLabel("Namespace").inputValue()], [url, "mine", ns.name]);
  }
  const mayUnload = () => page.evaluate(() => dispatchEvent(new Event("beforeunload", { cancelable: true })));
  assert.equal(await mayUnload(), false);
  await follow();
  await page.button("Discard input").click();
  await page.sees("No locks in this namespace");
  assert.equal(await mayUnload(), true);
});

test("an edit from a revision's URL shows a conflict, and survives a deletion", async (t) => {
  const ns = await newNamespace();
  const lines = (first, last) => [first, ..."abcdefgh", last].join("\n");
  const { revision } = await ns.api("KV/Put", { key: "k", value: { text: lines("1", "2") } });
  const page = await open(t);
  await page.visit(`${ns.name}/keys/k?rev=${revision}`);
  await page.button("Edit").click();
  await page.getByLabel("Value").fill("mine");
  await ns.api("KV/Put", { key: "k", value: { text: lines("3", "4") } });
  await page.button("Replace that version").waitFor();
  assert.deepEqual(await page.locator(".diff :is(.added, .removed)").allTextContents(), ["- 1", "+ 3", "- 2", "+ 4"]);
  await check(page, "conflict");
  await ns.api("KV/Delete", { span: { key: "k" } });
  await page.button("Create it again").click();
  await page.button("Save…").click();
  await confirm(page, "Saved at revision");
  await page.sees("mine", ".card:has(.tag:text-is('Current')) pre");
  assert.equal((await ns.api("KV/Get", { key: "k" })).kv.value.text, "mine");
});

test("limits are saved as entered, or rejected until they are corrected", async (t) => {
  const ns = await newNamespace();
  await ns.api("QueueFlow/SetQueuePolicy", { queue: "q", jobTimeout: "30s" });
  const timeout = async () => (await ns.api("Queue/GetQueue", { queue: "q" })).stats.policy.jobTimeout;
  const page = await open(t);
  await page.visit(`${ns.name}/queues/q`);
  await page.button("Edit limits…").click();
  await confirm(page, "Nothing has changed.");
  const input = page.getByLabel("Time limit");
  for (const text of ["99999999", "0.0001", "0.05", "1.0001", "5m", "1,5", "-1", " "]) {
    await input.clear();
    await input.pressSequentially(text);
    assert.equal(await page.getByRole("alert").count(), 0);
    await confirm(page, "“Time limit per attempt, in seconds” must be 0, or a number from 0.1 to 31,622,400");
  }
  await check(page, "limits-rejected");
  assert.equal(await timeout(), "30s");
  await input.fill("31622400");
  await confirm(page, "The limits are saved.");
  assert.equal(await timeout(), "31622400s");
});

test("a reason is neither blank nor cut, and Escape asks before it is lost", async (t) => {
  const ns = await newNamespace();
  await ns.api("Mutex/AcquireMutex", { name: "a", leaseId: await ns.session("holder") });
  const page = await open(t);
  await page.visit(`${ns.name}/locks/a`);
  await page.button("Break lock…").click();
  await page.getByLabel("Reason").fill("   ");
  await confirm(page, "Enter a reason.");
  await page.getByLabel("Reason").fill("é".repeat(600));
  await confirm(page, "The reason has 1,200 bytes");
  const reason = "r".repeat(1024);
  await page.getByLabel("Reason").fill(reason);
  for (let i = 0; i < 3; i++) {
    await page.keyboard.press("Escape");
    await page.button("Keep editing").waitFor();
    await page.keyboard.press("Escape");
    await page.button("Keep editing").waitFor({ state: "detached" });
  }
  await confirm(page, "The hold was broken.");
  assert.equal((await ns.api("Mutex/GetMutex", { name: "a" })).mutex.lastBreak.reason, reason);
});

test("a job's body can be corrected after a rejection, but not while the outcome is unknown", async (t) => {
  const ns = await newNamespace();
  await ns.api("Queue/Enqueue", { queue: "q" });
  const page = await open(t, { failures: /status of 400|ERR_FAILED/ });
  await page.visit(`${ns.name}/queues/q`);
  await page.button("Add job…").click();
  const body = page.getByRole("dialog").getByLabel("Body");
  await body.fill("wrong");
  await page.route("**/Enqueue", (route) => route.fulfill({ status: 400, json: { code: "invalid_argument", message: "no" } }), { times: 1 });
  await confirm(page, "Correct the input");
  await body.fill("right");
  await page.route("**/Enqueue", (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await confirm(page, "It may have taken effect");
  assert.ok(await body.isDisabled());
  await confirm(page, "Job 2 was added.");
  assert.equal((await ns.api("Queue/GetJob", { queue: "q", jobId: 2 })).job.body.text, "right");

  await page.button("Add job…").click();
  await body.fill("draft");
  await page.visit(`${ns.name}/locks`);
  await page.button("Keep editing").click();
  assert.equal(await body.inputValue(), "draft");
  await dismiss(page);
});
