// A worker under a mutex. Of all running copies, one at a time issues the next invoice number.

import { setTimeout as sleep } from "node:timers/promises";
import { Conclave, LostError, OutcomeUnknownError, UnavailableError } from "@conclavehq/client";

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());
const { signal } = stop;

// If this process is killed, the lock passes on after 100 ms.
await using conclave = new Conclave({ releaseOnDisconnectMs: 100 });

while (!signal.aborted) {
  try {
    await conclave.withLock("invoices", { signal }, async (hold) => {
      const last = await conclave.get("invoices/last", { signal: hold.signal });
      const next = Number(last?.value ?? 0) + 1;
      // The guard rejects the write if the lock was lost, even if this process has not noticed yet.
      await conclave.put("invoices/last", String(next), { guard: hold });
      console.log(`issued invoice ${next} with token ${hold.token}`);
    });
  } catch (error) {
    if (error === signal.reason) break;
    if (!(error instanceof LostError || error instanceof UnavailableError || error instanceof OutcomeUnknownError)) {
      throw error;
    }
    console.error(`retrying: ${error.message}`);
  }
  await sleep(1000, undefined, { signal }).catch(() => {}); // it rejects only when the signal aborts
}
console.log("stopped");
