// One node without TLS and authentication, on which the demo runs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { testActions } from "./actions.js";
import "./history.js";
import { demoScreens } from "./screens.js";
import { call, check, checkFit, confirm, copyCommand, dismiss, newNamespace, open, shell, site, until } from "./site.js";

// Under a host name, plain HTTP is not a secure context, as in most deployments without TLS.
const origin = site.nodes[0].url.replace("127.0.0.1", "console.test");

async function enter(t, path, failures, options) {
  const page = await open(t, { origin, failures, ...options });
  await page.visit(path);
  return page;
}

testActions(enter);

test("a new namespace says how to fill it", async (t) => {
  const ns = await newNamespace();
  const page = await enter(t, ns.name, /status of 404/);
  await page.sees("Nothing needs attention");
  await check(page, "empty-overview");
  for (const section of ["queues", "schedules", "rates", "counters", "keys"]) {
    await page.visit(`${ns.name}/${section}`);
    await page.locator(".empty .command").waitFor();
    if (section === "queues") await check(page, "empty-queues");
    await shell(await page.locator(".empty .command").textContent());
    await page.getByRole("table").waitFor();
  }
  await page.visit(`${ns.name}/queues/none`);
  await page.sees('There is no queue "none"');
  await page.visit(`${ns.name}/sessions/1`);
  await page.sees("This session has ended");
  await page.visit("none/locks");
  await page.sees("Not found");
  await check(page, "not-found");
});

test("the first page covers all namespaces, and says which it could not examine", async (t) => {
  const [broken, silent] = [await newNamespace(), await newNamespace()];
  await broken.kill("<b>mail</b>", "x", "mailbox full");
  await broken.api("KV/Put", { key: "outbox/orders/ABCDEFGHIJKLMNOPQRSTUVWXYZ/status" });
  const page = await open(t, { origin, failures: /status of 400/ });
  await page.goto(origin);
  const finding = page.locator("a.finding", { hasText: `Namespace ${broken.name} ` });
  await finding.getByText(`conclave -n ${broken.name} outbox forget orders`).waitFor();
  await page.sees("Last backup: none");
  await check(page, "all-namespaces");
  await shell("conclave snapshot save --all $(mktemp -d)/backup");
  await page.sees(/Last backup: [\d.]+m?s ago/);
  await page.route("**/GetOverview", (route) => (route.request().postDataBuffer().includes(silent.name) ? route.fulfill({ status: 400 }) : route.continue()));
  await page.sees(`Not examined in ${silent.name}`);
  await page.sees("Some data was not examined");
  await check(page, "not-examined");
  await page.setViewportSize({ width: 390, height: 700 });
  await checkFit(page, "all-namespaces-phone");
  await finding.getByText("<b>mail</b>").click();
  await page.sees("mailbox full");
  assert.ok(page.url().includes(`#/${broken.name}/queues/`), page.url());
});

test("a done job shows how long it waited and ran, and can be deleted", async (t) => {
  const ns = await newNamespace();
  const { jobId } = await ns.api("Queue/Enqueue", { queue: "q", retain: "600s" });
  const page = await enter(t, `${ns.name}/queues/q?tab=done&job=${jobId}`, /status of 404/);
  const fact = (label) => page.locator(`dt:text-is("${label}") + dd`).textContent();
  await until(async () => /^[2-9].*s so far$/.test(await fact("Waited")));
  const { jobs } = await ns.api("Queue/ClaimJobs", { queue: "q", leaseId: await ns.session("worker-7"), max: 1, claimFor: "600s" });
  await until(async () => /^[1-9][\d.]*s$/.test(await fact("Running for")));
  await ns.api("Queue/AckJob", { queue: "q", jobId, receipt: jobs[0].receipt });
  const { enqueued, history } = (await ns.api("Queue/GetJob", { queue: "q", jobId })).job;
  for (const [label, from, to] of [["Ran for", history[0].worker.since, history[0].ended], ["Waited", enqueued, history[0].worker.since]]) {
    const [shown, seconds] = [Number.parseFloat(await fact(label)), (Date.parse(to) - Date.parse(from)) / 1000];
    assert.ok(shown >= 1 && Math.abs(shown - seconds) < 1, `${label} ${shown}, not ${seconds}`);
  }
  assert.equal(await page.button(/^Cancel…$/).count(), 0);
  await check(page, "done-job");
  await page.button("Delete…").click();
  await confirm(page, `Job ${jobId} was deleted.`);
  await page.sees("This job was finished or removed");
});

test("a disconnected session is shown, and so is its end", async (t) => {
  const ns = await newNamespace();
  const leaseId = await ns.session("crashed");
  await ns.api("Mutex/AcquireMutex", { name: "m", leaseId });
  const attach = async (index, number, releaseOnDisconnect) => {
    const message = Buffer.from(JSON.stringify({ namespace: ns.name, leaseId, presence: { id: 1, index, number, releaseOnDisconnect } }));
    const body = Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]);
    const response = await fetch(`${site.nodes[0].url}/conclave.v1.LeaseService/WatchLease`, { method: "POST", headers: { "Content-Type": "application/connect+json" }, body });
    return () => response.body.cancel();
  };
  const streams = [await attach(0, 1, "300s"), await attach(1, 1, "300s")];
  const page = await enter(t, `${ns.name}/sessions/${leaseId}`, /status of 404/);
  await page.sees("after a disconnect");
  for (const close of streams) await close();
  await page.sees("Disconnected");
  await check(page, "disconnected");
  await page.visit(`${ns.name}/sessions`);
  await page.sees("Disconnected", "table");
  await (await attach(0, 2, "0.05s"))();
  await page.visit(`${ns.name}/sessions/${leaseId}`);
  await page.sees("It expired because its client disconnected");
  await page.visit(`${ns.name}/locks/m`);
  await page.sees("disconnected");
});

test("a wait-for cycle is drawn", async (t) => {
  const ns = await newNamespace();
  const names = ["a", "b", "c"];
  const sessions = await Promise.all(names.map((name) => ns.session(`holder-${name}`)));
  for (const [i, name] of names.entries()) await ns.api("Mutex/AcquireMutex", { name, leaseId: sessions[i] });
  for (const [i, leaseId] of sessions.entries()) await ns.wait("Mutex/AcquireMutex", { name: names[(i + 1) % 3], leaseId }, "Mutex/GetMutex");
  const page = await enter(t, `${ns.name}/locks/a`);
  await page.sees("The holders of 3 locks wait for each other");
  assert.deepEqual(await page.locator(".graph .box b").allTextContents(), names);
  await page.sees("waits for a", ".back");
  await check(page, "cycle");
});

test("users' text stays text", async (t) => {
  const ns = await newNamespace();
  const name = `-<img src=x onerror=alert(1)>'"$(touch x)\`id\`\\ ?#%41/../\u202e${"W".repeat(170)}`;
  const prose = `<script>alert(1)</script>\n\t${"W".repeat(900)}`;
  const key = `k/${name}\u0000\u001b[31m\n${"W".repeat(3000)}`;
  const leaseId = await ns.session(name, { host: name, purpose: prose, labels: { [name.slice(0, 40)]: name } });
  await ns.api("Mutex/AcquireMutex", { name, leaseId });
  await ns.wait("Mutex/AcquireMutex", { name, leaseId: await ns.session(name, { purpose: prose }) }, "Mutex/GetMutex");
  await ns.api("Election/Campaign", { name, leaseId, value: { text: prose } });
  await ns.api("Registry/RegisterInstance", { instance: { service: name, id: name, address: name, zone: name, leaseId, status: "INSTANCE_STATUS_DOWN" } });
  await ns.api("Schedule/CreateSchedule", { schedule: { name, cron: "@yearly", job: { queue: name, body: { text: prose } } } });
  await ns.api("Counter/AddCounter", { name, delta: 1 });
  await ns.kill(name, `${prose}\u0007${"W".repeat(1_000_000)}`, prose);
  await ns.api("KV/Put", { key, value: { text: `${prose}\u0000` }, leaseId });
  // Only etcd's API writes keys that are not UTF-8.
  await fetch(`${site.etcdURL}/v3/kv/put`, { method: "POST", body: JSON.stringify({ key: btoa("k/\xff\xfe"), value: btoa("\xff") }) });

  const page = await enter(t, ns.name);
  const verify = async (screen) => {
    await page.sees("<img src=x onerror=alert(1)>");
    assert.equal(await page.locator("body :is(img, script)").count(), 0);
    assert.doesNotMatch((await page.locator("body").textContent()) + (await page.title()), /\u202e|(?![\n\t])\p{Cc}/u);
    for (const width of [390, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      await checkFit(page, `text-${screen}-${width}`);
    }
  };
  const follow = async (section, ready) => {
    await page.visit(`${ns.name}/${section}`);
    await page.locator("h1", { hasText: /^[A-Z]/ }).waitFor();
    await verify(section);
    await page.locator("tbody a").first().click();
    await page.sees(ready);
    await verify(`${section}-one`);
  };
  const run = async (button, reason) => {
    await page.button(button).click();
    if (reason) await page.getByLabel("Reason").fill(reason);
    if (reason) await page.getByLabel("Do not wait").check();
    await checkFit(page, `text-dialog-${button}`);
    await shell(await copyCommand(page));
    await dismiss(page);
  };
  await verify("overview");
  await follow("sessions", "Keeps alive");
  await follow("counters", "has no waiters");
  await follow("schedules", "Definition");
  await run("Pause…");
  await page.sees("Paused");
  await follow("services", "Down");
  await run("Drain…");
  await page.sees("Draining");
  await follow("elections", "has led for");
  await run("Hand over…", name);
  await page.sees("This election has no leader");
  await follow("locks", "It blocks 1 waiter");
  await run("Break lock…", name);
  await page.sees("Nobody waits for it");
  await verify("broken");

  await follow("queues", "No ready jobs");
  await page.getByRole("link", { name: "Dead" }).click();
  await page.locator(".causes a").click();
  await page.locator("tbody a").click();
  await page.sees("only the beginning is shown");
  await verify("job");
  await run("Retry 1 job…");
  assert.equal((await ns.api("Queue/GetQueue", { queue: name })).stats.ready, "1");

  await page.visit(`${ns.name}/keys?q=onerror`);
  await verify("keys");
  await page.locator("tbody a").click();
  await page.sees("\\x00", "pre");
  await verify("key");
  await page.button("Edit").click();
  await page.getByLabel("Value").press("End");
  await page.keyboard.type("!");
  const typed = await page.getByLabel("Value").inputValue();
  await run("Save…");
  assert.equal((await ns.api("KV/Get", { key })).kv.value.text, typed);
  await page.button("Discard").click();
  await page.visit("default/keys?prefix=k/");
  await page.getByRole("link", { name: "\\xff\\xfe" }).click();
  await page.sees("Binary · 1 byte");
  assert.equal(await page.button("Edit").getAttribute("aria-disabled"), "true");
});

test("rows stay in place under the pointer", async (t) => {
  const ns = await newNamespace();
  const enqueue = (queue) => ns.api("Queue/Enqueue", { queue });
  await Promise.all(["a", "b"].map(enqueue));
  const page = await enter(t, `${ns.name}/queues`);
  const cells = (n) => page.locator(`tbody td:nth-child(${n})`).allTextContents();
  await page.getByRole("row", { name: /^a / }).hover();
  await enqueue("b");
  await until(async () => (await cells(2)).includes("2"));
  assert.deepEqual(await cells(1), ["a", "b"]);
  await page.mouse.move(0, 0);
  await until(async () => (await cells(1))[0] === "b");
});

test("the keyboard reaches an object and its action", async (t) => {
  const ns = await newNamespace();
  await ns.api("Mutex/AcquireMutex", { name: "invoice/42", leaseId: await ns.session("worker-7") });
  const page = await enter(t, ns.name);
  await page.sees("Nothing needs attention");
  await page.keyboard.press("/");
  await page.getByRole("dialog").waitFor();
  await page.keyboard.type("VOICE");
  await page.sees("invoice/42", "dialog");
  await check(page, "finder");
  await page.keyboard.press("Enter");
  await page.sees("worker-7 has held");
  for (const key of ["Tab", "Tab", "Enter"]) await page.keyboard.press(key);
  await page.getByRole("dialog").waitFor();
  await page.keyboard.type("stuck");
  await page.keyboard.press("Enter");
  await page.sees("The next holder waits up to");
});

test("filters, namespaces and the time zone are kept where they belong", async (t) => {
  const page = await open(t, { origin, timezoneId: "Asia/Tokyo" });
  await page.goto(origin);
  await page.button("Local time").click();
  await page.getByRole("link", { name: /^Locks/ }).click();
  await page.getByLabel("Filter by name or holder").fill("RATES-sync");
  await page.sees("1 of 1");
  await page.reload();
  await page.sees("1 of 1");
  assert.equal(page.url(), `${origin}/console/#/default/locks?q=RATES-sync`);
  await page.getByRole("link", { name: /^Queues/ }).click();
  await page.sees("3 of 3");
  const ns = await newNamespace();
  await page.reload();
  await page.getByLabel("Namespace").selectOption(ns.name);
  await page.sees("No queues in this namespace");
  await page.getByRole("link", { name: "Overview" }).click();
  await page.button("UTC").waitFor();
});

test("a disconnected page keeps its data, and repeats an action only once", async (t) => {
  const ns = await newNamespace();
  await ns.api("Schedule/CreateSchedule", { schedule: { name: "s", cron: "@yearly", job: { queue: "q" } } });
  const page = await enter(t, `${ns.name}/schedules/s`, /ERR_FAILED|ERR_INTERNET_DISCONNECTED/);
  await page.button("Run now…").click();
  const loseResponse = async (route) => {
    await route.fetch({ url: route.request().url().replace(origin, site.nodes[0].url), headers: { "content-type": "application/proto" } });
    await route.abort();
  };
  await page.route("**/RunSchedule", loseResponse, { times: 1 });
  await confirm(page, "It is safe to try again");
  await confirm(page, "Job 1 was added.");
  assert.equal((await ns.api("Queue/GetQueue", { queue: "q" })).stats.ready, "1");

  await page.context().setOffline(true);
  await page.sees("Disconnected from default");
  await page.sees("@yearly");
  assert.equal(await page.button("Run now…").getAttribute("aria-disabled"), "true");
  await check(page, "disconnected");
  await page.context().setOffline(false);
  await page.button("Live").waitFor();
});

test("the overview leads to the root blocker", async (t) => {
  const page = await enter(t, "default");
  await page.getByRole("link", { name: /8 waiters are blocked behind fx\/rates/ }).waitFor();
  assert.equal(await page.locator(".finding", { hasText: "blocked behind" }).count(), 1);
  await page.sees("No worker is taking jobs from");
  await page.locator(".chart polyline").first().waitFor({ state: "attached" });
  await page.visit("default/locks/payouts/batch-91");
  await page.sees("This lock is stuck behind rates-sync-1");
  await page.getByRole("link", { name: "Open the root blocker" }).click();
  await page.sees("It blocks 8 waiters");
  await page.setViewportSize({ width: 1280, height: 800 });
  await page.visit("default/locks/ledger/eu-west");
  await page.sees("Root blocker", ".graph");
  await checkFit(page, "graph-1280");
  assert.deepEqual(await page.locator(".box :is(b, p)").evaluateAll((names) => names.filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.textContent)), []);
  assert.ok((await call("Inspect/GetOverview")).findings.length >= 3);
});

test("every screen, in both themes and on a phone", async (t) => {
  const screens = await demoScreens();
  const page = await open(t, { origin });
  for (const [name, path, text] of screens) {
    await page.visit(`default/${path}`);
    await page.sees(text);
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await check(page, `${name}-${colorScheme}`);
    }
    for (const width of [1024, 390, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      if (width !== 1440) await checkFit(page, `${name}-${width}`);
    }
  }
});
