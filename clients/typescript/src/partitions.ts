import { AsyncLocalStorage } from "node:async_hooks";
import {
  afterStart,
  createError,
  hasReason,
  isTransient,
  LostError,
  messageOf,
  namedIfRejected,
  released,
} from "./errors.js";
import { LeaseService } from "./gen/conclave/v1/lease_pb.js";
import { type GroupMember, PartitionService } from "./gen/conclave/v1/partition_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { acquire } from "./lease/acquire.js";
import { Block } from "./lease/block.js";
import { WaitScope } from "./lease/enclosing.js";
import { Grant } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { Leases } from "./lease/leases.js";
import { checkOptions, knownOptions } from "./options.js";
import type { SessionOptions } from "./session.js";
import { Share } from "./share.js";
import { causedBy, onAbort, pause, Scope } from "./util/abort.js";
import { checkCount, checkFunction, checkName, checkSignal } from "./util/arguments.js";
import { type InContext, inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";

const { method } = PartitionService;
/** How long a member waits for the rest of its quota. Most of it comes within moments, and each change restarts the work. */
const patienceMs = 1000;
/** How long a membership must last to reset the backoff. */
const steadyMs = 5000;

export interface PartitionsOptions {
  /** A member with the weight 2 gets twice as many partitions; up to 1000. Default: 1. */
  weight?: number;
}

export interface PartitionsRunOptions extends SessionOptions {
  /** Stops the loop: it aborts `share.signal`, waits for the callback and leaves the group. */
  signal?: AbortSignal;
}

/** Divides numbered partitions among the processes that run it. */
export class Partitions {
  readonly name: string;
  readonly #leases: Leases;
  readonly #of: number;
  readonly #weight: number;

  constructor(leases: Leases, name: string, of: number, { weight = 1 }: PartitionsOptions) {
    this.name = checkName("the name of a partition group", name);
    this.#leases = leases;
    this.#of = checkCount("the number of partitions", of);
    this.#weight = checkCount("weight", weight);
  }

  /**
   * Joins the group, and calls `work` with this member's share, unless that is empty. At a rebalance, `share.signal`
   * aborts, and once `work` has ended it is called with the new share. It joins again after a lost session. It
   * leaves and ends when `work` returns or throws before its signal, the signal aborts or the client closes. It
   * rejects with a `LostError` if an administrator removes the member.
   */
  async run(work: (share: Share) => unknown, options: PartitionsRunOptions = {}): Promise<void> {
    checkOptions("partitions.run", options, knownOptions.partitionsRun);
    checkFunction("the callback", work);
    const { log, closing } = this.#leases.rpc;
    const settings = this.#leases.settings(options);
    closing.throwIfAborted();
    using enclosing = new WaitScope();
    using stop = new Scope(checkSignal(options.signal), closing);
    using wait = new Scope(stop, enclosing);
    const code = { work, stop, wait, enclosing, inCaller: AsyncLocalStorage.snapshot(), ran: false };
    const failure = await inBackground(async (): Promise<End> => {
      for (const backoff = new Backoff(); !stop.aborted; await pause(backoff.next(), { signal: wait })) {
        const began = performance.now();
        let lease: Lease | undefined;
        try {
          enclosing.throwIfAborted();
          lease = await this.#leases.open(settings, { signal: wait });
          return await new Membership(lease, this.name, code).run(this.#of, this.#weight);
        } catch (error) {
          if (stop.aborted) break;
          enclosing.throwIfAborted();
          if (hasReason(error, "BROKEN") || !isTransient(error)) throw code.ran ? afterStart(error) : error;
          log.warn(`joining partition group "${this.name}" again: ${messageOf(error)}`);
        } finally {
          if (lease) await this.#leases.discard(lease); // which leaves the group
        }
        if (performance.now() - began > steadyMs) backoff.reset();
      }
      return undefined;
    });
    if (failure) throw afterStart(failure.error);
  }
}

/** The application's side of one `run`. */
interface Code {
  work(share: Share): unknown;
  inCaller: InContext;
  /** Aborts when the loop is stopped. `wait` also aborts with `enclosing`. */
  stop: Scope;
  wait: Scope;
  enclosing: WaitScope;
  ran: boolean;
}

/** What a member had at one revision. The grant ends at the next change. */
interface Assignment {
  member: GroupMember;
  grant: Grant;
}

/** How a membership has ended by itself. */
type End = { error: unknown } | undefined;

/** One session's membership in a group. */
class Membership {
  readonly #lease: Lease;
  readonly #name: string;
  readonly #code: Code;
  readonly #line: string;

  constructor(lease: Lease, name: string, code: Code) {
    this.#lease = lease;
    this.#name = name;
    this.#code = code;
    this.#line = `partition group "${name}"`;
  }

  /** It resolves when the callback has ended by itself, and rejects at a loss or a stop. */
  async run(of: number, weight: number): Promise<End> {
    const lease = this.#lease;
    const self = { name: this.#name, leaseId: lease.id };
    const signal = this.#code.wait;
    await lease.call(method.joinGroup, { ...self, of, weight, card: lease.card }, { signal }).catch((error) => {
      throw namedIfRejected(this.#line, error);
    });
    for (let leftMs = patienceMs; ; ) {
      const assignment = await this.#read(signal);
      const { member, grant } = assignment;
      const count = member.partitions.reduce((sum, { first, last }) => sum + last - first + 1, 0);
      if (member.surplus.length > 0) {
        grant.end(released(`the share of ${this.#line} has changed`));
        await lease.call(method.yieldPartitions, { ...self, partitions: member.surplus }, { signal });
        continue;
      }
      if (count === 0 || count < member.quota) {
        const began = performance.now();
        using changed = new Scope(signal, grant.lifetime);
        await pause(count === 0 ? Infinity : leftMs, { signal: changed });
        if (count > 0) leftMs -= performance.now() - began;
      }
      lease.check();
      signal.throwIfAborted();
      this.#code.enclosing.throwIfAborted();
      if (grant.lifetime.aborted) continue;
      leftMs = patienceMs;
      const end = await this.#serve(assignment);
      if (end !== "changed") return end;
    }
  }

  async #read(signal: Scope): Promise<Assignment> {
    const name = this.#name;
    const { response, grants } = await acquire(this.#lease, {
      method: method.getGroup,
      request: { name, leaseId: this.#lease.id },
      what: this.#line,
      signal,
      blocks: false,
      keys: ({ group }) =>
        group?.members.map(({ revision }) => ({ kind: Lost_Kind.PARTITIONS, name, token: revision })) ?? [],
    });
    const [member, grant] = [response.group?.members[0], grants[0]];
    if (member && grant) return { member, grant };
    await this.#lease.keeper.renew(); // the session may have ended
    this.#lease.check();
    throw createError("BROKEN", `the share of ${this.#line} was lost (the member was removed)`);
  }

  /** Runs the callback for one share. */
  async #serve({ member, grant }: Assignment): Promise<End | "changed"> {
    const lease = this.#lease;
    const { work, inCaller, stop } = this.#code;
    const { telemetry, log } = lease.rpc;
    // A rebalance ends the assignment's grant, but the member keeps its partitions until it yields them.
    const held = new Grant(grant.key, () => {});
    using signal = new Scope(held.lifetime, stop);
    const followed = this.#follow(grant, held, signal);
    const share = new Share(lease, held, member, signal);
    const operation = { name: this.#name, kind: "partitions" } as const;
    const observed = telemetry?.start({ type: "conclave.block", ...operation });
    onAbort(held.lifetime, () => {
      const { reason } = held.lifetime;
      if (reason instanceof LostError) telemetry?.lost({ type: "conclave.block.lost", ...operation }, reason);
    });
    this.#code.ran = true;
    const block = new Block(lease, held, share);
    const ending = await inCaller(() => block.run(() => work(share), observed));
    if (ending.type === "threw" && !signal.aborted) {
      // A guarded write can find the loss of the session before its signal arrives.
      await lease.call(LeaseService.method.getLease, { leaseId: lease.id }, { signal }).catch(() => {});
    }
    const loss = share.held ? undefined : held.lifetime.reason;
    const signaled = signal.aborted;
    const failure = ending.type === "returned" || causedBy(ending.error, signal) ? undefined : ending;
    held.end(released(`the share of ${this.#line} was released`));
    if (loss instanceof LostError) observed?.end("lost", loss);
    else observed?.end(failure ? "failed" : "ok", failure?.error);
    await followed;
    if (!signaled || failure?.type === "lazy" || (stop.aborted && !(loss instanceof LostError))) return failure;
    if (failure) log.warn(`the work on ${this.#line} failed after its signal: ${messageOf(failure.error)}`);
    if (loss) throw loss;
    return "changed";
  }

  /** Signals the first change, and follows later ones until `held` ends, to detect a loss. It never rejects. */
  async #follow(first: Grant, held: Grant, signal: Scope): Promise<void> {
    const lease = this.#lease;
    const unsubscribe = onAbort(lease.lifetime, () => lease.endWithSession(held));
    for (let grant = first; !held.lifetime.aborted; ) {
      using next = new Scope(grant.lifetime, held.lifetime);
      await pause(Infinity, { signal: next });
      grant.end(next.reason);
      try {
        if (!hasReason(next.reason, "PARTITIONS_CHANGED")) throw next.reason;
        signal.abort(next.reason);
        ({ grant } = await this.#read(held.lifetime));
        if (held.lifetime.aborted) grant.end(held.lifetime.reason);
      } catch (error) {
        const message = `the share of ${this.#line} could not be confirmed: ${messageOf(error)}`;
        held.end(error instanceof LostError ? error : createError("LOST", message, { cause: error }));
      }
    }
    unsubscribe();
  }
}
