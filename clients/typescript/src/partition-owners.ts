import { PartitionService } from "./gen/conclave/v1/partition_pb.js";
import type { Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import { textOf } from "./values.js";

/** The member that owns a partition. */
export interface PartitionOwner {
  /** The member's option `value`. */
  value: string;
  /** The fencing token of the partition. */
  token: bigint;
  /** The `identity` of the member's client. */
  identity: string;
}

export interface Ownership {
  partition: number;
  /** It is undefined if the partition has no owner. */
  owner: PartitionOwner | undefined;
}

/** Yields the owner of every partition, and then each change. */
export async function* observeOwners(
  rpc: Rpc,
  request: { name: string; of: number },
  signal: AbortSignal | undefined,
): AsyncGenerator<Ownership, void> {
  // A new stream repeats all owners. A recreated cluster repeats tokens, but not leases.
  const shown = new Map<number, string>();
  const options = { signal, idleMs: 30_000 };
  for await (const { message } of follow(rpc, PartitionService.method.observeGroup, () => ({ ...request }), options)) {
    for (const { partitions, leaseId, value, card } of message.owners) {
      for (const { first, last, token } of partitions) {
        const state = `${leaseId}/${token}`;
        const owner = leaseId ? { value: textOf(value), token, identity: card?.identity ?? "" } : undefined;
        for (let partition = first; partition <= last; partition++) {
          if (shown.get(partition) === state) continue;
          shown.set(partition, state);
          yield { partition, owner };
        }
      }
    }
  }
}
