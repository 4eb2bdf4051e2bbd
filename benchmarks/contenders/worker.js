// Works off a backlog, for workload/jobs.go, and prints the microseconds per job:
// worker.js SYSTEM ENDPOINTS JOBS HANDLERS.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const producers = 64;

async function conclave(endpoints) {
  const { Conclave } = await import("../../clients/typescript/dist/index.js");
  const client = new Conclave({ endpoints });
  const queue = client.queue("jobs");
  return {
    enqueue: (data) => queue.enqueue(data),
    work: (handler, concurrency) => void queue.work(handler, { concurrency }),
    counts: () => queue.stats(),
    close: () => client.close(),
  };
}

async function bullmq(endpoint) {
  const { Queue, Worker } = await import("bullmq");
  const { hostname: host, port } = new URL(endpoint);
  const connection = { host, port: Number(port) };
  const queue = new Queue("jobs", { connection, defaultJobOptions: { removeOnComplete: true } });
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

const [system, endpoints, ...numbers] = process.argv.slice(2);
const [jobs, handlers] = numbers.map(Number);
const queue = await (system === "conclave" ? conclave : bullmq)(endpoints);

let enqueued = 0;
await Promise.all(
  Array.from({ length: producers }, async () => {
    while (enqueued++ < jobs) await queue.enqueue(randomBytes(127).toString("hex")); // 256 bytes of JSON
  }),
);

let handled = 0;
let began;
await new Promise((resolve) => {
  queue.work(async () => {
    began ??= performance.now();
    if (++handled === jobs) resolve();
  }, handlers);
});
while (Object.values(await queue.counts()).some(Boolean)) await sleep(1);
console.log((1000 * (performance.now() - began)) / jobs);
await queue.close();
if (handled !== jobs) throw new Error(`${jobs} jobs were delivered ${handled} times`);
