import { createError } from "./errors.js";
import { LeaseService } from "./gen/conclave/v1/lease_pb.js";
import type { PartitionRange } from "./gen/conclave/v1/partition_pb.js";
import { endLost } from "./lease/confirm.js";
import { type Grant, lossError } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { Fence, SqlHolder } from "./tenure.js";
import type { Scope } from "./util/abort.js";
import { describe, invalid } from "./util/arguments.js";

/** What one call of the application's callback holds. */
export interface ShareInit {
  lease: Lease;
  /** Ends with a loss, or when the callback has ended. */
  grant: Grant;
  /** Aborts when the callback must return. */
  stop: Scope;
  generation: bigint;
}

/** Returns the token of each partition. */
export function tokensOf(ranges: readonly PartitionRange[]): Map<number, bigint> {
  const tokens = new Map<number, bigint>();
  for (const { first, last, token } of ranges) {
    for (let partition = first; partition <= last; partition++) tokens.set(partition, token);
  }
  return tokens;
}

/** What a callback's partitions have in common. They stay the member's own until the callback has ended. */
abstract class Assigned {
  /** The name of the group. */
  readonly name: string;
  readonly #init: ShareInit;

  constructor(init: ShareInit) {
    this.name = init.grant.key.name;
    this.#init = init;
  }

  /** Aborts when the callback must return: at a rebalance (`PARTITIONS_CHANGED`), a loss, or a stop. */
  get signal(): AbortSignal {
    return this.#init.stop.signal;
  }

  /** Reads the clock, and reports whether it is still held. A rebalance does not change that. */
  get held(): boolean {
    return this.#init.lease.alive && !this.#init.grant.lifetime.aborted;
  }

  /** Reads the clock, and throws if the callback must return. */
  check(): void {
    this.checkHeld();
    this.#init.stop.throwIfAborted();
  }

  /** @internal */
  checkHeld(): void {
    if (!this.held) throw this.#init.grant.lifetime.reason;
  }
}

/** A partition that a member owns. It guards writes and fences SQL, also after a rebalance, until its callback has ended. */
export class Partition extends Assigned implements Fence {
  /** It counts from 0. */
  readonly number: number;
  /** The fencing token. Every later owner has a higher one. */
  readonly token: bigint;
  readonly #init: ShareInit;
  #rows: SqlHolder[] | undefined;

  constructor(init: ShareInit, number: number, token: bigint) {
    super(init);
    this.#init = init;
    this.number = number;
    this.token = token;
  }

  get guard(): Fence["guard"] {
    return { hold: { case: "partition", value: { name: this.name, partition: this.number, token: this.token } } };
  }

  /** The address of the namespace that issued the token: `name@id`, or `default`. */
  get namespace(): string {
    const address = this.#init.lease.rpc.namespace;
    return address.startsWith("default@") ? "default" : address;
  }

  /** @internal For the SQL fence. By the group's row, a group with another number of partitions fences it. */
  get rows(): SqlHolder[] {
    const { lease, grant, generation } = this.#init;
    if (!generation) throw createError("NOT_UPGRADED", `group "${this.name}" has no generation; finalize the upgrade`);
    const common = {
      namespace: this.namespace,
      fencing: { key: grant.key, ttlMs: lease.ttlMs, exclusive: true, log: lease.rpc.log },
      check: () => this.checkHeld(),
      verify: () => this.#verify(),
    };
    this.#rows ??= [
      { ...common, row: "group", name: this.name, token: generation },
      { ...common, row: "partition", name: `${this.name}/${this.number}`, token: this.token },
    ];
    return this.#rows;
  }

  /** Rejects unless a linearizable read shows that the membership is current. */
  async #verify(): Promise<void> {
    const { lease, grant } = this.#init;
    this.checkHeld();
    const request = { leaseId: lease.id, check: [{ ...grant.key, slot: 1 }] };
    const { checked } = await lease.call(LeaseService.method.getLease, request, { signal: grant.lifetime });
    if (!checked) throw createError("INTERNAL", "the response has no result of the grant check");
    await endLost(lease, checked.lost);
    for (const lost of checked.lost) grant.end(lossError(lost));
    this.checkHeld();
  }
}

/** The partitions that a member of a group has. */
export class Share extends Assigned {
  /** Their numbers, in ascending order. */
  readonly partitions: readonly number[];
  readonly #all = new Map<number, Partition>();

  constructor(init: ShareInit, ranges: readonly PartitionRange[]) {
    super(init);
    for (const [number, token] of tokensOf(ranges)) this.#all.set(number, new Partition(init, number, token));
    this.partitions = [...this.#all.keys()].sort((a, b) => a - b);
  }

  /** Returns the fencing token of a partition. Every later owner has a higher one. */
  token(partition: number): bigint {
    return this.guard(partition).token;
  }

  /** Returns one partition, as the `guard` of a write or for the SQL fence. */
  guard(partition: number): Partition {
    const found = this.#all.get(partition);
    if (found) return found;
    throw invalid(`partition ${describe(partition)} of group "${this.name}" is not in this share`);
  }
}
