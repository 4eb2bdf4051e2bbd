// Each action is tested three times: it works and is audited, it does nothing once what it showed has
// changed, and its command line does the same.
import assert from "node:assert/strict";
import { test } from "node:test";
import { audited, check, confirm, copyCommand, dismiss, newNamespace, shell, until } from "./site.js";

/** Defines the tests. enter opens a page as the user. */
export function testActions(enter, user) {
  const failures = /status of 40[049]/;

  test("break a lock", async (t) => {
    const ns = await newNamespace();
    const acquire = async (identity) => ns.api("Mutex/AcquireMutex", { name: "a", leaseId: await ns.session(identity) });
    const holder = async () => (await ns.api("Mutex/GetMutex", { name: "a" })).mutex.hold?.card.identity;
    const { token } = await acquire("first");
    const page = await enter(t, `${ns.name}/locks/a`, failures);
    await page.button("Break lock…").click();
    await page.getByLabel("Reason").fill("it hangs");
    await check(page, "dialog-break");
    await ns.api("Mutex/ReleaseMutex", { name: "a", token });
    const second = await acquire("second");
    await page.sees("second has held");
    await confirm(page, "held with another token");
    assert.equal(await holder(), "second");
    await dismiss(page);

    await page.button("Break lock…").click();
    await page.getByLabel("Reason").fill("it hangs");
    await confirm(page, "The hold was broken.");
    await page.sees(`Broken by ${user ?? "console"}: it hangs`, ".records");
    await page.sees("Released", ".records");
    await audited('break mutex "a": it hangs', user);

    await page.sees("The next holder waits up to");
    await assert.rejects(acquire("early"), /has not released/);
    await assert.rejects(ns.api("Mutex/ReleaseMutex", { name: "a", token: second.token }));

    // The break stays on the page after further holds.
    for (let i = 0; i < 9; i++) await ns.api("Mutex/ReleaseMutex", { name: "a", token: (await acquire("routine")).token });
    await until(async () => (await page.locator(".records").getByText("routine").count()) === 9);
    await page.sees("it hangs", ".records");
    await page.sees("it hangs", "dl");

    for (const [identity, act] of [["third", () => confirm(page, "The hold was broken.")], ["fourth", async () => shell(await copyCommand(page))]]) {
      await acquire(identity);
      await page.sees(`${identity} has held`);
      await page.button("Break lock…").click();
      await page.getByLabel("Reason").fill("it is gone");
      await page.getByLabel("Do not wait").check();
      await act();
      await page.sees("This lock is free");
    }
  });

  test("break one share of a lock", async (t) => {
    const ns = await newNamespace();
    for (const identity of ["reader-0", "reader-1"]) await ns.api("Mutex/AcquireLocks", { parts: [{ name: "a", units: 1 }], ask: 1, leaseId: await ns.session(identity) });
    const page = await enter(t, `${ns.name}/locks/a`, failures);
    await page.getByRole("row", { name: "reader-0" }).getByRole("button").click();
    await page.getByLabel("Reason").fill("slow");
    await page.getByLabel("Do not wait").check();
    await confirm(page, "The hold was broken.");
    assert.deepEqual((await ns.api("Mutex/GetMutex", { name: "a" })).mutex.sharers.map((hold) => hold.card.identity), ["reader-1"]);
  });

  test("hand over leadership", async (t) => {
    const ns = await newNamespace();
    const leader = async () => (await ns.api("Election/GetElection", { name: "e" })).election.leader?.card.identity;
    const { term } = await ns.api("Election/Campaign", { name: "e", leaseId: await ns.session("c1") });
    for (const identity of ["c2", "c3", "c4"]) await ns.wait("Election/Campaign", { name: "e", leaseId: await ns.session(identity) }, "Election/GetElection");
    const page = await enter(t, `${ns.name}/elections/e`, failures);
    await page.button("Hand over…").click();
    await page.getByLabel("Reason").fill("deploy");
    const outdated = await copyCommand(page);
    await ns.api("Election/Resign", { name: "e", term });
    await confirm(page, "A new term has started");
    await assert.rejects(shell(outdated), /a new term/);
    assert.equal(await leader(), "c2");
    await dismiss(page);

    await page.sees("c2 has led");
    await page.getByRole("row", { name: "c4" }).getByRole("button").click();
    await page.getByLabel("Reason").fill("deploy");
    await page.getByLabel("Do not wait").check();
    await confirm(page, "has begun.");
    await audited('hand over election "e": deploy', user);
    await page.sees("c4 has led");
    await page.button("Hand over…").click();
    await page.getByLabel("Do not wait").check();
    await shell(await copyCommand(page));
    assert.equal(await leader(), "c3");
  });

  test("a handover waits for the leader, and goes to the chosen session", async (t) => {
    const ns = await newNamespace();
    const campaign = async (text) => ({ name: "e", leaseId: await ns.session("replica"), value: { text } });
    const { term } = await ns.api("Election/Campaign", await campaign("v1"));
    for (const text of ["v2", "v3"]) await ns.wait("Election/Campaign", await campaign(text), "Election/GetElection");
    const page = await enter(t, `${ns.name}/elections/e`, failures);
    const row = page.getByRole("row", { name: "v3" });
    await row.getByRole("button").click();
    await page.sees("once the leader has resigned, or after one TTL", "dialog");
    await page.getByLabel("Reason").fill("deploy");
    await confirm(page, "The term has ended.");
    await page.sees("for the last leader to stop");
    await row.hover();
    await assert.rejects(ns.api("Election/Resign", { name: "e", term }));
    await row.getByText("Leader", { exact: true }).waitFor();
    assert.equal(await row.evaluate((tr) => getComputedStyle(tr).textDecorationLine), "none");
    assert.equal((await ns.api("Election/GetElection", { name: "e" })).election.leader.value.text, "v3");
  });

  test("retry, cancel and purge jobs", async (t) => {
    const ns = await newNamespace();
    const counts = async () => {
      const { stats } = await ns.api("Queue/GetQueue", { queue: "q" });
      return [stats.ready, stats.delayed, stats.dead].map((n) => Number(n ?? 0));
    };
    const older = await ns.api("Queue/Enqueue", { queue: "older" });
    await ns.kill("older", "shown", "timeout");
    for (let i = 0; i < 60; i++) await ns.kill("q", `job ${i}`, ["timeout", "timeout", "bad input", "-x 'y'"][i % 4]);
    await ns.api("Queue/Enqueue", { queue: "q", delay: "86400s" });
    const page = await enter(t, `${ns.name}/queues/q?tab=dead`, failures);
    await page.locator(".causes").getByText("timeout").click();
    await page.button("Retry 30 jobs…").click();
    await check(page, "dialog-retry");
    await ns.kill("q", "later", "timeout");
    await confirm(page, "30 jobs were made ready."); // more than the page has rows
    assert.deepEqual(await counts(), [30, 1, 31]);
    await audited("kick jobs [1 2 5 6", user);

    await page.locator(".causes").getByText("bad input").click();
    await page.button("Cancel 15 jobs…").click();
    await confirm(page, "15 jobs were canceled.");
    await audited("cancel jobs [3 7", user);

    await page.visit(`${ns.name}/queues/q?tab=dead&job=4`);
    await page.button(/^Cancel…$/).click();
    await ns.api("Queue/KickJobs", { queue: "q", jobId: 4 });
    await confirm(page, "Job 4 is no longer dead");
    await page.visit(`${ns.name}/queues/q?tab=dead&job=8`);
    await page.button(/^Retry…$/).click();
    await confirm(page, "Job 8 was made ready.");
    assert.deepEqual(await counts(), [32, 1, 14]);

    await page.locator(".causes").getByText("-x 'y'").click();
    await page.button("Retry 13 jobs…").click();
    await shell(await copyCommand(page));
    await dismiss(page);
    assert.deepEqual(await counts(), [45, 1, 1]);

    await page.getByRole("link", { name: "Ready" }).click();
    await page.button("Purge 45 jobs…").click();
    const purge = await copyCommand(page);
    await ns.api("Queue/Enqueue", { queue: "q" });
    await confirm(page, "45 jobs were removed.");
    assert.deepEqual(await counts(), [1, 1, 1]);
    await audited('purge ready jobs of queue "q"', user);
    await shell(purge);
    assert.deepEqual(await counts(), [0, 1, 1]);

    await page.visit(`${ns.name}/queues/older?tab=dead`);
    await page.button("Cancel 1 job…").click();
    await ns.api("Queue/BuryJob", { queue: "older", jobId: older.jobId, reason: "timeout" });
    await confirm(page, "1 job was canceled.");
    assert.equal((await ns.api("Queue/GetJob", { queue: "older", jobId: older.jobId })).job.state, "JOB_STATE_DEAD");
  });

  test("add a job, retry a claimed one, and pause a queue", async (t) => {
    const ns = await newNamespace();
    const stats = async () => (await ns.api("Queue/GetQueue", { queue: "q" })).stats;
    await ns.api("QueueFlow/SetQueuePolicy", { queue: "q", maxRunning: 1 });
    const { jobId } = await ns.api("Queue/Enqueue", { queue: "q", lane: "<b>ada</b>" });
    const { leaseId } = await ns.api("Lease/GrantLease", { ttl: "600s" });
    const claim = async () => (await ns.api("Queue/ClaimJobs", { queue: "q", leaseId, claimFor: "600s" })).jobs[0];
    await ns.api("Queue/NackJob", { queue: "q", jobId, receipt: (await claim()).receipt, delay: "0s", stack: "in <i>parse_lines</i>" });
    await claim();
    const page = await enter(t, `${ns.name}/queues/q?tab=claimed&job=${jobId}`, failures);
    await page.sees("in <i>parse_lines</i>", "pre");
    await page.sees("a handler that hangs keeps the job");

    await page.button("Add job…").click();
    await page.getByLabel("Body").last().fill("hello");
    await check(page, "dialog-add-job");
    await confirm(page, "was added.");
    await page.sees("at most 1, which holds jobs back now");
    await check(page, "queue-flow");

    await page.button("Pause…").click();
    await confirm(page, "The queue is paused.");
    await audited('pause queue "q"', user);
    await page.button(/^Retry…$/).click();
    await confirm(page, `Job ${jobId} was made ready.`);
    assert.equal((await stats()).ready, "2");
    await page.getByRole("link", { name: "Lanes" }).click();
    await page.sees("<b>ada</b>");
    await page.button("Pause lane…").click();
    await confirm(page, "The lane is paused.");
    await audited('pause lane "<b>ada</b>" of queue "q"', user);
    await page.button("Purge lane…").click();
    const newer = await ns.api("Queue/Enqueue", { queue: "q", lane: "<b>ada</b>" });
    await confirm(page, "1 job was removed.");
    assert.equal((await ns.api("Queue/GetJob", { queue: "q", jobId: newer.jobId })).job.lane, "<b>ada</b>");
    await check(page, "queue-lanes");
    await page.button("Resume lane…").click();
    await confirm(page, "The lane is resumed.");
    await page.button("Edit limits…").click();
    await page.getByLabel("Claims in").fill("7");
    await page.getByLabel("Keep done jobs").fill("60");
    await check(page, "dialog-limits");
    const command = await copyCommand(page);
    await confirm(page, "The limits are saved.");
    const { policy } = await stats();
    assert.deepEqual([policy.maxRunning, policy.rate.tokens, policy.retainDone], ["1", "7", "60s"]);
    await shell(command);
    assert.deepEqual((await stats()).policy, policy);
    await page.button("Resume…").click();
    await shell(await copyCommand(page));
    await confirm(page, "The queue was no longer paused.");
    await page.getByRole("link", { name: "Done" }).click();
    await page.sees("retention time of the job or the queue");
  });

  test("on a phone, a job's card scrolls into view", async (t) => {
    const ns = await newNamespace();
    for (let i = 0; i < 25; i++) await ns.api("Queue/Enqueue", { queue: "q", headers: { marker: "tapped" } });
    const page = await enter(t, `${ns.name}/queues/q?tab=ready`, failures);
    await page.setViewportSize({ width: 390, height: 700 });
    await page.locator("tbody a").first().click();
    await page.button(/^Cancel…$/).waitFor();
    await page.waitForFunction(() => {
      const card = [...document.querySelectorAll(".card")].findLast((one) => one.textContent.includes("marker"));
      return card && scrollY > 0 && card.getBoundingClientRect().top < innerHeight / 2;
    });
  });

  test("pause, resume and run a schedule", async (t) => {
    const ns = await newNamespace();
    const create = (queue) => ns.api("Schedule/CreateSchedule", { replace: true, schedule: { name: "s", cron: "@yearly", job: { queue } } });
    await create("old");
    const page = await enter(t, `${ns.name}/schedules/s`, failures);
    await page.button("Run now…").click();
    await create("new");
    await confirm(page, "has been replaced");
    await dismiss(page);
    await page.sees("new");
    await page.button("Run now…").click();
    await confirm(page, "Job 1 was added.");
    await audited('run schedule "s"', user);
    await page.button("Pause…").click();
    await confirm(page, "The schedule was paused.");
    await audited('pause schedule "s"', user);
    await page.button("Resume…").click();
    await shell(await copyCommand(page));
    assert.equal((await ns.api("Schedule/GetSchedule", { name: "s" })).schedule.paused, undefined);
    await confirm(page, "The schedule was resumed.");
    await audited('resume schedule "s"', user);
  });

  test("drain an instance", async (t) => {
    const ns = await newNamespace();
    const instance = { service: "web", id: "i1", address: "192.0.2.1:80", leaseId: await ns.session("w") };
    const status = async () => (await ns.api("Registry/ListInstances", { service: "web" })).instances[0].status;
    await ns.api("Registry/RegisterInstance", { instance });
    const page = await enter(t, `${ns.name}/services/web`, failures);
    await page.button("Drain…").click();
    await ns.api("Registry/DeregisterInstance", { service: "web", id: "i1" });
    await ns.api("Registry/RegisterInstance", { instance: { ...instance, zone: "again" } });
    await confirm(page, "has registered again");
    await dismiss(page);
    await page.sees("again");
    await page.button("Drain…").click();
    await page.sees("the only serving instance", "dialog");
    await confirm(page, "The instance is draining.");
    assert.equal(await status(), "INSTANCE_STATUS_DRAINING");
    await audited('update instance "web" "i1"', user);
    await page.button("Undrain…").click();
    await shell(await copyCommand(page));
    assert.equal(await status(), "INSTANCE_STATUS_SERVING");
  });

  test("edit a key", async (t) => {
    const ns = await newNamespace();
    const leaseId = await ns.session("owner");
    const get = async () => (await ns.api("KV/Get", { key: "a/b" })).kv;
    await ns.api("KV/Put", { key: "a/b", value: { text: '{"id":12345678901234567890}\r\n' }, leaseId });
    const page = await enter(t, `${ns.name}/keys/a/b`, failures);
    await page.sees('"id": 12345678901234567890');
    await page.button("Edit").click();
    await page.getByLabel("Value").fill('{ "id": 12345678901234567891 }\n');
    await page.button("Save…").click();
    await check(page, "dialog-save");
    await ns.api("KV/Put", { key: "a/b", value: { text: "theirs" }, ignoreLease: true });
    await confirm(page, "nothing was written");
    await dismiss(page);
    await page.button("Replace that version").click();
    await check(page, "key-editor");
    await page.button("Save…").click();
    await confirm(page, "Saved at revision");
    assert.deepEqual(await get().then((kv) => [kv.value.text, kv.leaseId]), ['{ "id": 12345678901234567891 }\r\n', leaseId]);
    await audited('txn "a/b"', user);

    await page.sees("12345678901234567891", "pre");
    await page.button("Edit").click();
    await page.getByLabel("Value").fill("-it's \"$HOME\" \\ `x`");
    await page.button("Save…").click();
    const command = await copyCommand(page);
    assert.match(await shell(command), /SUCCESS/);
    assert.match(await shell(`${command} || echo code $?`), /FAILURE.*code 7/s);
    assert.deepEqual(await get().then((kv) => [kv.value.text, kv.leaseId]), ["-it's \"$HOME\" \\ `x`", leaseId]);
    await dismiss(page);
    await page.button("Discard").click();
    await ns.api("KV/Delete", { span: { key: "a/b" } });
    await page.sees("The key was deleted at this revision");
    await until(async () => (await page.getByRole("row").count()) === 6);
  });
}
