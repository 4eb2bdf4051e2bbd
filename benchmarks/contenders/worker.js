// Works off a backlog, for workload/jobs.go. It prints the microseconds per job, and the most handlers that
// ran at once: worker.js SYSTEM ENDPOINTS JOBS HANDLERS LIMIT JOB_MS. A LIMIT of 0 is none.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const producers = 64;

async function conclave(endpoints, limit) {
  const { Conclave } = await import("../../clients/typescript/dist/index.js");
  const client = new Conclave({ endpoints });
  const queue = client.queue("jobs");
  if (limit) await queue.set({ maxRunning: limit });
  return {
    enqueue: (data) => queue.enqueue(data),
    work: (handler, concurrency) => void queue.work(handler, { concurrency }),
    counts: () => queue.stats(),
    close: () => client.close(),
  };
}

async function bullmq(endpoint, limit) {
  const { Queue, Worker } = await import("bullmq");
  const { hostname: host, port } = new URL(endpoint);
  const connection = { host, port: Number(port) };
  const queue = new Queue("jobs", { connection, defaultJobOptions: { removeOnComplete: true } });
  if (limit) await queue.setGlobalConcurrency(limit);
  let worker;
  return {
    enqueue: (data) => queue.add("job", data),
    work(handler, concurrency) {
      worker = new Worker("jobs", handler, { connection, concurrency });
    },
    counts: () => queue.getJobCounts("waiting", "active", "delayed", "failed"),
    close: () => Promise.all([worker.close(), queue.close()]),
  };
}

// Its workers pause after each job unless its statistics show a backlog, so those are refreshed every second.
async function pgBoss(endpoint, limit) {
  const { PgBoss } = await import("pg-boss");
  const boss = new PgBoss({
    connectionString: `postgres://postgres@${new URL(endpoint).host}/postgres`,
    superviseIntervalSeconds: 1,
    monitorIntervalSeconds: 1,
    queueCacheIntervalSeconds: 1,
  });
  await boss.start();
  await boss.createQueue("jobs");
  const unfinished = "SELECT count(*)::int AS jobs FROM pgboss.job WHERE state <> 'completed'";
  return {
    enqueue: (data) => boss.send("jobs", { data }, { group: { id: "all" } }),
    async work(handler, localConcurrency) {
      await sleep(3000);
      const polling = { pollingIntervalSeconds: 0.5, burstWhenReadyExceeds: 1 };
      await boss.work("jobs", { localConcurrency, groupConcurrency: limit || undefined, ...polling }, handler);
    },
    counts: async () => (await boss.getDb().executeSql(unfinished)).rows[0],
    close: () => boss.stop(),
  };
}

const [system, endpoints, ...numbers] = process.argv.slice(2);
const [jobs, handlers, limit, jobMs] = numbers.map(Number);
const queue = await { conclave, redis: bullmq, postgres: pgBoss }[system](endpoints, limit);

let enqueued = 0;
await Promise.all(
  Array.from({ length: producers }, async () => {
    while (enqueued++ < jobs) await queue.enqueue(randomBytes(127).toString("hex")); // 256 bytes of JSON
  }),
);

let handled = 0;
let running = 0;
let peak = 0;
let began;
await new Promise((resolve) => {
  queue.work(async () => {
    began ??= performance.now();
    peak = Math.max(peak, ++running);
    if (jobMs) await sleep(jobMs);
    running--;
    if (++handled === jobs) resolve();
  }, handlers);
});
while (Object.values(await queue.counts()).some(Boolean)) await sleep(1);
console.log((1000 * (performance.now() - began)) / jobs, peak);
await queue.close();
if (handled !== jobs) throw new Error(`${jobs} jobs were delivered ${handled} times`);
