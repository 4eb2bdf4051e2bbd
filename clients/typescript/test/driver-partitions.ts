// The conformance driver's requests about a partition group.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Conclave, Partition, Share } from "../src/index.js";
import { ApplicationError } from "./driver-blocks.js";

export interface PartitionRequest {
  op: string;
  name: string;
  key: string;
  count: number;
  slow?: number;
  fail?: number;
  value?: string;
  ttl_ms?: number;
}

type Fields = Record<string, unknown>;

/** Serves a request. It sets `leave` to the function that resumes the slow call. */
export async function servePartitions(
  client: Conclave,
  { op, name = "g", key, count, slow, fail, value, ttl_ms: ttlMs }: PartitionRequest,
  state: { controller: AbortController; leave?: () => void },
  emit: (event: string, fields: Fields) => void,
): Promise<Fields> {
  const group = client.partitions(name, count, { value });
  const { signal } = state.controller;
  const resumed = new Promise<void>((resolve) => {
    state.leave = resolve;
  });
  const each = async (partition: Partition): Promise<void> => {
    const job = partition.number;
    emit("started", { job, token: partition.token });
    if (job === fail) throw new ApplicationError("declined");
    await once(partition.signal, "abort");
    emit("signaled", { job });
    if (job === slow) await resumed;
    emit("ended", { job, held: await client.put("offset", "", { guard: partition }).then(Boolean, () => false) });
    partition.check();
  };
  const whole = async (share: Share): Promise<void> => {
    for (emit("started", {}); ; await sleep(50)) share.check();
  };
  if (op === "locate") return { job: group.partitionOf(key) };
  if (op === "each") await group.runEach(each, { signal, ttlMs });
  if (op === "share") await group.run(whole, { signal, ttlMs });
  if (op !== "owners") return {};
  for await (const { partition, owner } of group.observe({ signal })) {
    emit("owner", { job: partition, held: owner !== undefined, token: owner?.token, value: owner?.value });
  }
  return {};
}
