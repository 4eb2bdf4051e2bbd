// Four nodes in the production profile, in three zones.
import assert from "node:assert/strict";
import { test } from "node:test";
import { call, check, logIn, open, site, until } from "./site.js";

test("placement and tenants", async (t) => {
  await call("Namespace/CreateNamespace", { name: "blue", maxBytes: 1 << 20, maxWrites: 500 });
  await call("KV/Put", { namespace: "blue", key: "k", value: { text: "v" } });
  const page = await open(t);
  await page.visit("default/placement");
  await logIn(page, "root");
  await page.sees("Placement is off");
  await check(page, "placement-off");

  await call("Placement/SetPlacement", { replicas: 3, repairAfter: "3600s" });
  await page.sees("3 replicas per data shard");
  const settled = ({ shards }) => shards.every((s) => s.leader && s.replicas.length === 3 && s.replicas.every((r) => r.role === "voting"));
  await until(async () => settled(await call("Placement/GetPlacement")));
  await page.sees("No replica is moving");
  const cells = (column) => page.locator(".card", { hasText: "Nodes by zone" }).locator(`tbody td:nth-child(${column})`).allTextContents();
  assert.deepEqual(await cells(1), ["z0", "z0", "z1", "z2"]);
  assert.deepEqual(await cells(2), ["n1", "n4", "n2", "n3"]);

  await page.visit("default/tenants");
  await page.getByRole("row", { name: /^blue .* 1(\.0)? MiB \d+% 500\/s$/ }).waitFor();
  await check(page, "tenants");

  const narrow = await open(t, { failures: /status of 403/ });
  await narrow.visit("default/tenants");
  await logIn(narrow, "ada");
  await narrow.getByRole("row", { name: /^default/ }).waitFor();
  assert.doesNotMatch(await narrow.locator("body").textContent(), /blue/);
  await narrow.visit("default/placement");
  await narrow.sees("Data shards");
  assert.doesNotMatch(await narrow.locator("body").textContent(), /blue/);

  // A move to a frozen node stays in progress. A drain has no target then, and is blocked.
  await call("Placement/SetPlacement", { balance: false });
  const { shards } = await until(async () => {
    const view = await call("Placement/GetPlacement");
    return settled(view) && view;
  });
  const shard = shards.find((s) => !s.replicas.some((r) => r.node === "n4"));
  await page.visit("default/placement");
  process.kill(site.nodes[3].pid, "SIGSTOP");
  t.after(() => process.kill(site.nodes[3].pid, "SIGCONT"));
  await call("Placement/MoveShard", { shardId: shard.shardId, from: "n1", to: "n4" });
  await page.sees(`Shard ${shard.shardId} is moving from n1 to n4`);
  await page.sees("Unreachable");
  await call("Placement/DrainMember", { name: "n2" });
  await page.sees(/Shard \d+ is blocked/);
  await check(page, "placement");
  await page.setViewportSize({ width: 390, height: 800 });
  await check(page, "placement-phone");
});
