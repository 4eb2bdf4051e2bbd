// Takes one lock in a loop, for workload/clients.go: contender.js SYSTEM ENDPOINT.
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const workMs = 1;
// etcd3 fails instead of waiting. Of 1, 3, 10, 30, 100 and 300 ms, this pause gives it the most handoffs.
const retryMs = 30;

async function connect(system, endpoint) {
  if (system === "conclave") {
    const { Conclave } = await import("../../clients/typescript/dist/index.js");
    const client = new Conclave({ endpoints: [endpoint] });
    return (work) => client.withLock("one", {}, work);
  }
  const { Etcd3, EtcdLockFailedError } = (await import("etcd3")).default;
  const client = new Etcd3({ hosts: endpoint });
  return async (work) => {
    for (;;) {
      try {
        return await client.lock("one").do(work);
      } catch (error) {
        if (!(error instanceof EtcdLockFailedError)) throw error;
      }
      await sleep(2 * retryMs * Math.random());
    }
  };
}

const withLock = await connect(process.argv[2], process.argv[3]);
for (;;) {
  const began = process.hrtime.bigint();
  await withLock(async () => {
    writeSync(1, `enter ${process.pid} ${process.hrtime.bigint() - began}\n`);
    await sleep(workMs);
    writeSync(1, `leave ${process.pid} 0\n`);
  });
  await sleep(workMs);
}
