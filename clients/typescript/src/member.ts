import { createError, hasReason, namedIfRejected } from "./errors.js";
import { type GroupMember, PartitionService } from "./gen/conclave/v1/partition_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { acquire } from "./lease/acquire.js";
import type { WaitScope } from "./lease/enclosing.js";
import type { Grant } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { Scope } from "./util/abort.js";
import type { InContext } from "./util/background.js";
import type { toValue } from "./values.js";

const { method } = PartitionService;

/** The application's side of one `run` or `runEach`. */
export interface Code {
  inCaller: InContext;
  /** Aborts when the loop is stopped. `wait` also aborts with `enclosing`. */
  stop: Scope;
  wait: Scope;
  enclosing: WaitScope;
  ran: boolean;
}

/** How a membership has ended by itself. */
export type End = { error: unknown } | undefined;

export interface Join {
  name: string;
  of: number;
  weight: number;
  value?: ReturnType<typeof toValue>;
}

/** What a member had at one revision. The grant ends at the next change. */
export interface Assignment {
  member: GroupMember;
  generation: bigint;
  grant: Grant;
  /** The membership, which outlasts a rebalance, if it was asked for. */
  membership: Grant | undefined;
}

/** The requests of one session's membership in a group. */
export class Member {
  readonly lease: Lease;
  readonly name: string;
  /** Names the group in messages. */
  readonly line: string;

  constructor(lease: Lease, name: string) {
    this.lease = lease;
    this.name = name;
    this.line = `partition group "${name}"`;
  }

  async join(join: Join, signal: Scope): Promise<void> {
    const { lease } = this;
    await lease.call(method.joinGroup, { ...join, leaseId: lease.id, card: lease.card }, { signal }).catch((error) => {
      throw namedIfRejected(this.line, error);
    });
  }

  /** Returns the share, without the partitions up to `afterRevision`. */
  async read(signal: Scope, { afterRevision = 0n, membership = false } = {}): Promise<Assignment> {
    const { name, lease } = this;
    const slots = membership ? [0, 1] : [0];
    const { response, grants } = await acquire(lease, {
      method: method.getGroup,
      request: { name, leaseId: lease.id, afterRevision },
      what: this.line,
      signal,
      blocks: false,
      keys: ({ group }) =>
        group?.members.flatMap(({ revision: token }) =>
          slots.map((slot) => ({ kind: Lost_Kind.PARTITIONS, name, token, slot })),
        ) ?? [],
    }).catch((error) => this.#explain(error));
    const [member, grant] = [response.group?.members[0], grants[0]];
    if (!member || !grant) return await this.#removed();
    return { member, generation: response.group?.generation ?? 0n, grant, membership: grants[1] };
  }

  async yield(
    partitions: { first: number; last: number; token: bigint }[],
    signal: Scope,
    leaving = false,
  ): Promise<void> {
    const request = { name: this.name, leaseId: this.lease.id, partitions, leaving };
    await this.lease.call(method.yieldPartitions, request, { signal }).catch((error) => this.#explain(error));
  }

  #explain(error: unknown): Promise<never> {
    return hasReason(error, "NOT_HELD") ? this.#removed() : Promise.reject(error);
  }

  async #removed(): Promise<never> {
    await this.lease.keeper.renew(); // the session may have ended
    this.lease.check();
    throw createError("BROKEN", `the share of ${this.line} was lost (the member was removed)`);
  }
}
