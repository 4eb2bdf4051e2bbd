// Repeats operations, for workload/languages.go.
import { createInterface } from "node:readline";
import { Conclave } from "../../clients/typescript/dist/index.js";

const client = new Conclave();
const value = "v".repeat(256);

const operations = {
  put: (name) => client.put(name, value),
  get: () => client.get("key"),
  async watch(name) {
    for await (const _ of client.watch(name, { fromRevision: await client.put(name, value) })) return;
  },
  lock: (name) => client.withLock(name, {}, async () => {}),
  async view(name) {
    const view = await client.view(`${name}/`);
    const revision = await client.put(`${name}/key`, value);
    for await (const state of view) if (state.revision >= revision) break;
    await view[Symbol.asyncDispose]();
  },
  locks: (name) => client.withLocks([name, `${name}/2`], async () => {}),
  inspect: (name) => client.lockInfo(name),
  barrier: (name) => client.barrier(name, 1).run(async () => {}),
  partitions: (name) => client.partitions(name, 16).run(async () => {}),
  async jobs() {
    for await (const _ of client.queue("listed").jobs("ready"));
  },
  "counter-wait": async (name) => client.counter(name).wait(await client.counter(name).add(1)),
  election: async (name) => (await client.election(name).campaign()).release(),
  enqueue: (name) => client.queue(name).enqueue(value),
  register: async (name) => (await client.register(name, "127.0.0.1:80"))[Symbol.asyncDispose](),
  counter: (name) => client.counter(name).add(1),
  rate: (name) => client.rateLimit(name, { tokens: 1_000_000 }).take(),
};

async function repeat(recipe, name, times) {
  for (let n = 0; n < times; n++) await operations[recipe](name);
}

async function work(queue, concurrency, jobs) {
  const stop = new AbortController();
  let handled = 0;
  const handle = async () => {
    if (++handled === jobs) stop.abort();
  };
  await client.queue(queue).work(handle, { concurrency, signal: stop.signal });
}

for await (const line of createInterface({ input: process.stdin })) {
  const [recipe, name, ...numbers] = line.split(" ");
  const [callers, times] = numbers.map(Number);
  if (recipe === "work") await work(name, callers, callers * times);
  else await Promise.all(Array.from({ length: callers }, (_, i) => repeat(recipe, name + i, times)));
  console.log("done");
}
await client.close();
