import type { GroupMember } from "./gen/conclave/v1/partition_pb.js";
import type { Grant } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { Fence } from "./tenure.js";
import type { Scope } from "./util/abort.js";
import { describe, invalid } from "./util/arguments.js";

/** The partitions that a member of a group has. They stay its own until its callback has ended. */
export class Share {
  /** The name of the group. */
  readonly name: string;
  /** Their numbers, in ascending order. */
  readonly partitions: readonly number[];
  readonly #tokens = new Map<number, bigint>();
  readonly #lease: Lease;
  readonly #grant: Grant;
  readonly #stop: Scope;

  constructor(lease: Lease, grant: Grant, member: GroupMember, stop: Scope) {
    for (const { first, last, token } of member.partitions) {
      for (let partition = first; partition <= last; partition++) this.#tokens.set(partition, token);
    }
    this.name = grant.key.name;
    this.partitions = [...this.#tokens.keys()].sort((a, b) => a - b);
    this.#lease = lease;
    this.#grant = grant;
    this.#stop = stop;
  }

  /** Aborts when the callback must return: at a rebalance (`PARTITIONS_CHANGED`), a loss, or the stop of `run`. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  /** Reads the clock, and reports whether the partitions are still held. A rebalance does not change that. */
  get held(): boolean {
    return this.#lease.alive && !this.#grant.lifetime.aborted;
  }

  /** Throws unless the partitions are still held. */
  check(): void {
    if (!this.held) throw this.#grant.lifetime.reason;
  }

  /** Returns the fencing token of a partition. Every later owner has a higher one. */
  token(partition: number): bigint {
    const token = this.#tokens.get(partition);
    if (token !== undefined) return token;
    throw invalid(`partition ${describe(partition)} of group "${this.name}" is not in this share`);
  }

  /** Returns the `guard` for a write that only the owner of a partition may make. */
  guard(partition: number): Fence {
    const value = { name: this.name, partition, token: this.token(partition) };
    return { guard: { hold: { case: "partition", value } }, check: () => this.check() };
  }
}
