import { call, until } from "./site.js";

/** Returns each screen of the demo: its name, its path, and a text that shows that its data has arrived. */
export async function demoScreens() {
  const hold = await until(async () => {
    const { mutex } = await call("Mutex/GetMutex", { name: "payouts/batch-91" });
    return mutex.waiting === "3" && mutex.hold;
  });
  const dead = await until(async () => (await call("Queue/PeekJobs", { queue: "emails", state: "JOB_STATE_DEAD" })).jobs?.[0]);
  return [
    ["overview", "", /jobs are dead in/],
    ["locks", "locks", "fx/rates"],
    ["lock", "locks/ledger/eu-west", "Root blocker"],
    ["root-blocker", "locks/fx/rates", "Released"],
    ["semaphore", "locks/pdf/render", /shares? of this lock/],
    ["free-lock", "locks/unused", "This lock is free"],
    ["elections", "elections", "billing-run"],
    ["election", "elections/billing-run", "2 candidates are ready"],
    ["queues", "queues", "webhooks"],
    ["queue-ready", "queues/exports", '"month": 6'],
    ["queue-dead", `queues/emails?tab=dead&job=${dead.jobId}`, "Attempt 3"],
    ["queue-workers", "queues/emails?tab=workers", "mailer-3"],
    ["schedules", "schedules", "nightly-export"],
    ["schedule", "schedules/nightly-export", "no job to queue"],
    ["rates", "rates", "bank-api"],
    ["rate", "rates/bank-api", "with a burst of 20"],
    ["counters", "counters", "invoice-numbers"],
    ["counter", "counters/invoice-numbers", "has no waiters"],
    ["barriers", "barriers", "day-close"],
    ["barrier", "barriers/day-close", "closer-1"],
    ["partitions", "partitions", "accounts"],
    ["partition", "partitions/accounts", "divides 12 partitions among 3 members"],
    ["services", "services", "3 of 3"],
    ["service", "services/api?instance=api-2", "version=1.4.2"],
    ["sessions", "sessions", "rates-sync-1"],
    ["session", `sessions/${hold.leaseId}`, "ledger/eu-west"],
    ["keys", "keys?prefix=config/mailer/", "smtp.example.com"],
    ["key", "keys/config/mailer/smtp", /Changes since revision|is compacted/],
    ["members", "members", "system"],
    ["users", "users", "Roles"],
  ];
}
