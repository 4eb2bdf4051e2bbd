// An elected scheduler. Of all running copies, only the leader enqueues jobs.

import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Conclave, type Term } from "@conclavehq/client";

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());

// If `lead` still runs when another copy may take over, the process exits. A killed leader is replaced after 100 ms.
await using conclave = new Conclave({ exitOnLoss: true, releaseOnDisconnectMs: 100 });
const reports = conclave.queue<{ due: string }>("reports");

async function lead(term: Term): Promise<void> {
  console.log(`elected with token ${term.token}`);
  // term.signal aborts after a loss and at shutdown, which ends the loop.
  for (;;) {
    const report = { due: new Date().toISOString() };
    const { id } = await reports.enqueue(report, { guard: term, signal: term.signal });
    console.log(`enqueued job ${id}`);
    await sleep(10_000, undefined, { signal: term.signal });
  }
}

await conclave.election("scheduler").run(lead, { value: hostname(), signal: stop.signal });
console.log("stopped");
