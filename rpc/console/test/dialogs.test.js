// Every dialog can be used with long content in a small window.
import assert from "node:assert/strict";
import { test } from "node:test";
import { check, checkFit, newNamespace, open } from "./site.js";

const windows = [[1280, 800], [1366, 657], [320, 568], [640, 320]];
const long = (letter) => `${letter.repeat(120)} ${letter.repeat(120)}`;
const prose = "It went wrong. ".repeat(60);

/** Reports whether an element is in the window and not covered. */
function isExposed(element) {
  const { left, right, top, bottom } = element.getBoundingClientRect();
  return top >= 0 && bottom <= innerHeight && left >= 0 && right <= innerWidth && element.contains(document.elementFromPoint((left + right) / 2, (top + bottom) / 2));
}

/** Checks that the pinned elements are in view, and that scrolling within the dialog reaches every control. */
async function checkDialog(page, name, pinned = []) {
  const dialog = page.getByRole("dialog");
  for (const [width, height] of windows) {
    await page.setViewportSize({ width, height });
    const where = `${name} at ${width}x${height}`;
    await checkFit(page, `dialog ${where}`);
    for (const locator of [dialog, ...pinned]) assert.ok(await locator.evaluate(isExposed), `${where}: ${locator} is out of view`);
    for (const control of await dialog.locator("input, textarea, button, a").all()) {
      await control.evaluate((element) => element.scrollIntoView({ block: "center" }));
      assert.ok(await control.evaluate(isExposed), `${where}: ${control} cannot be reached`);
    }
  }
}

test("every dialog, with long content in a small window", async (t) => {
  const ns = await newNamespace();
  const [name, shared, halted] = [long("n"), long("s"), long("h")];
  const leaseId = await ns.session(long("i"));
  await ns.api("Mutex/AcquireMutex", { name, leaseId });
  await ns.api("Mutex/AcquireLocks", { parts: [{ name: shared, units: 1 }], ask: 1, leaseId });
  await ns.api("Election/Campaign", { name, leaseId });
  await ns.wait("Election/Campaign", { name, leaseId: await ns.session(long("c")) }, "Election/GetElection");
  await ns.api("Registry/RegisterInstance", { instance: { service: name, id: name, address: "192.0.2.1:80", leaseId } });
  await ns.api("Schedule/CreateSchedule", { schedule: { name, cron: "@yearly", job: { queue: name } } });
  const dead = await ns.kill(name, "body", prose);
  await ns.api("Queue/Enqueue", { queue: name, lane: long("l") });
  await ns.api("Queue/Enqueue", { queue: halted });
  await ns.api("QueueFlow/PauseQueue", { queue: halted });
  await ns.api("KV/Put", { key: name, value: { text: "old\n".repeat(100) } });

  const page = await open(t, { failures: /status of 40[01]/, viewport: { width: 320, height: 568 } });
  const reject = (route) => route.fulfill({ status: 400, json: { code: "invalid_argument", message: prose } });
  await page.route(/\/(Break|HandOver|Update|Pause|Resume|Run|Enqueue|Set|Kick|Cancel|Purge|Txn|Login)\w*$/, reject);
  const actions = [
    [`locks/${name}`, "Break lock…"],
    [`locks/${shared}`, "Break…"],
    [`elections/${name}`, "Hand over…", "Make leader…"],
    [`services/${name}`, "Drain…"],
    [`schedules/${name}`, "Pause…", "Run now…"],
    [`queues/${halted}`, "Resume…"],
    [`queues/${name}`, "Add job…", "Edit limits…", "Pause…", "Purge 1 job…"],
    [`queues/${name}?tab=lanes`, "Pause lane…", "Purge lane…"],
    [`queues/${name}?tab=dead&job=${dead}`, "Cancel…", "Retry…"],
    [`queues/${name}?tab=dead`, "Cancel 1 job…", "Retry 1 job…"],
    [`keys/${name}`, "Save…"],
  ];
  for (const [path, ...buttons] of actions) {
    await page.visit(`${ns.name}/${path}`);
    if (path.endsWith("tab=dead")) await page.locator(".causes a").click();
    if (path.startsWith("keys")) {
      await page.button("Edit").click();
      await page.getByLabel("Value").fill("new\n".repeat(100));
    }
    for (const button of buttons) {
      await page.setViewportSize({ width: 320, height: 568 });
      await page.button(button).click();
      const dialog = page.getByRole("dialog");
      const inputs = await dialog.locator("input:not([type=checkbox]), textarea").all();
      for (const input of inputs) await input.fill(button === "Edit limits…" ? "5" : prose);
      await dialog.locator("[type=submit]").click();
      await page.sees("It went wrong", "[role=alert]");
      await checkDialog(page, `${path.split("/")[0]} ${button}`, [dialog.getByRole("alert"), ...(await dialog.locator(".buttons button").all())]);
      if (button === "Save…") await check(page, "dialog-long");
      await page.mouse.click(2, 2);
      if (inputs.length) await page.button("Discard input").click();
      await dialog.waitFor({ state: "detached" });
    }
  }

  await page.visit(`${ns.name}/locks`);
  await checkDialog(page, "discard", [page.button("Keep editing"), page.button("Discard input")]);
  await page.button("Discard input").click();

  await page.button("Go to anything").click();
  await checkDialog(page, "sections");
  await page.getByLabel("Name or holder").last().fill(name);
  await page.sees("Search keys", "dialog");
  await checkDialog(page, "finder");
  await page.mouse.click(2, 2);
  await page.getByRole("dialog").waitFor({ state: "detached" });

  await page.route("**/GetClusterView", (route) => route.fulfill({ status: 401 }));
  await page.getByLabel("User", { exact: true }).fill(name);
  await page.getByLabel("Password", { exact: true }).fill(name);
  await page.keyboard.press("Enter");
  await page.sees("It went wrong", "dialog");
  await checkDialog(page, "login");
});
