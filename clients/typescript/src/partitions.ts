import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import { afterStart, createError, hasReason, isTransient, LostError, messageOf, released } from "./errors.js";
import { LeaseService } from "./gen/conclave/v1/lease_pb.js";
import { Block } from "./lease/block.js";
import { WaitScope } from "./lease/enclosing.js";
import { Grant } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { Leases } from "./lease/leases.js";
import { type Assignment, type Code, type End, type Join, Member } from "./member.js";
import { checkOptions, knownOptions } from "./options.js";
import { Dispatcher } from "./partition-each.js";
import { type Ownership, observeOwners } from "./partition-owners.js";
import type { SessionOptions } from "./session.js";
import { type Partition, Share } from "./share.js";
import { causedBy, onAbort, pause, Scope } from "./util/abort.js";
import { checkCount, checkFunction, checkName, checkSignal, checkString } from "./util/arguments.js";
import { inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";
import { type Data, toValue } from "./values.js";

/** How long a member waits for the rest of its quota. Most of it comes within moments, and each change restarts the work. */
const patienceMs = 1000;
/** How long a membership must last to reset the backoff. */
const steadyMs = 5000;

export interface PartitionsOptions {
  /** A member with the weight 2 gets twice as many partitions; up to 1000. Default: 1. */
  weight?: number;
  /** What observers see of this member, such as its address; up to 1 KiB. */
  value?: Data;
}

export interface PartitionsRunOptions extends SessionOptions {
  /** Stops the loop: it signals the callbacks, waits for them and leaves the group. */
  signal?: AbortSignal;
}

/** Divides numbered partitions among the processes that run it. */
export class Partitions {
  readonly name: string;
  readonly #leases: Leases;
  readonly #join: Join;

  constructor(leases: Leases, name: string, of: number, { weight = 1, value }: PartitionsOptions) {
    this.name = checkName("the name of a partition group", name);
    this.#leases = leases;
    this.#join = { name, of: checkCount("the number of partitions", of), weight: checkCount("weight", weight) };
    if (value !== undefined) this.#join.value = toValue(value);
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
    await this.#takePart(options, (member, code) => new Membership(member, code, work).run());
  }

  /**
   * Joins the group, and calls `work` for each partition that this member owns. A rebalance aborts the `signal` of only
   * the partitions that move, and each moves once its own call has ended. If `work` returns or throws before its signal,
   * its error is logged, and it is called again after a backoff of up to 10 s. Two calls for one partition never overlap.
   * After a lost session, it joins again once all calls have ended. It leaves and ends when the signal aborts or the
   * client closes, and rejects with a `LostError` if an administrator removes the member.
   */
  async runEach(work: (partition: Partition) => unknown, options: PartitionsRunOptions = {}): Promise<void> {
    checkOptions("partitions.runEach", options, knownOptions.partitionsRun);
    checkFunction("the callback", work);
    await this.#takePart(options, (member, code) => new Dispatcher(member, code, work).run());
  }

  /** Returns the partition of a key, which is the same in every client. It sends nothing. */
  partitionOf(key: string | Uint8Array): number {
    const hash = createHash("sha256").update(key instanceof Uint8Array ? key : checkString("the key", key));
    return hash.digest().readUInt32BE() % this.#join.of;
  }

  /**
   * Yields the owner of every partition, and then each change. It does not join the group. After a reconnect, it
   * continues with the owners at that time. Only a guard proves that one is current.
   */
  async *observe(options: { signal?: AbortSignal } = {}): AsyncGenerator<Ownership, void> {
    checkOptions("observe", options, knownOptions.stream);
    yield* observeOwners(this.#leases.rpc, { name: this.name, of: this.#join.of }, options.signal);
  }

  /** Calls `serve` for one membership after the other. */
  async #takePart(options: PartitionsRunOptions, serve: (member: Member, code: Code) => Promise<End>): Promise<void> {
    const { log, closing } = this.#leases.rpc;
    const settings = this.#leases.settings(options);
    closing.throwIfAborted();
    using enclosing = new WaitScope();
    using stop = new Scope(checkSignal(options.signal), closing);
    using wait = new Scope(stop, enclosing);
    const code = { stop, wait, enclosing, inCaller: AsyncLocalStorage.snapshot(), ran: false };
    const failure = await inBackground(async (): Promise<End> => {
      for (const backoff = new Backoff(); !stop.aborted; await pause(backoff.next(), { signal: wait })) {
        const began = performance.now();
        let lease: Lease | undefined;
        try {
          enclosing.throwIfAborted();
          lease = await this.#leases.open(settings, { signal: wait });
          const member = new Member(lease, this.name);
          await member.join(this.#join, wait);
          return await serve(member, code);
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

/** Calls the callback of `run` with one share after the other. */
class Membership {
  readonly #member: Member;
  readonly #lease: Lease;
  readonly #code: Code;
  readonly #work: (share: Share) => unknown;
  readonly #line: string;

  constructor(member: Member, code: Code, work: (share: Share) => unknown) {
    this.#member = member;
    this.#lease = member.lease;
    this.#code = code;
    this.#work = work;
    this.#line = member.line;
  }

  /** It resolves when the callback has ended by itself, and rejects at a loss or a stop. */
  async run(): Promise<End> {
    const lease = this.#lease;
    const signal = this.#code.wait;
    for (let leftMs = patienceMs; ; ) {
      const assignment = await this.#member.read(signal);
      const { member, grant } = assignment;
      const count = member.partitions.reduce((sum, { first, last }) => sum + last - first + 1, 0);
      if (member.surplus.length > 0) {
        grant.end(released(`the share of ${this.#line} has changed`));
        await this.#member.yield(member.surplus, signal);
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

  /** Runs the callback for one share. */
  async #serve({ member, generation, grant }: Assignment): Promise<End | "changed"> {
    const lease = this.#lease;
    const { inCaller, stop } = this.#code;
    const { telemetry, log } = lease.rpc;
    // A rebalance ends the assignment's grant, but the member keeps its partitions until it yields them.
    const held = new Grant(grant.key, () => {});
    using signal = new Scope(held.lifetime, stop);
    const followed = this.#follow(grant, held, signal);
    const share = new Share({ lease, grant: held, stop: signal, generation }, member.partitions);
    const operation = { name: this.#member.name, kind: "partitions" } as const;
    const observed = telemetry?.start({ type: "conclave.block", ...operation });
    onAbort(held.lifetime, () => {
      const { reason } = held.lifetime;
      if (reason instanceof LostError) telemetry?.lost({ type: "conclave.block.lost", ...operation }, reason);
    });
    this.#code.ran = true;
    const block = new Block(lease, held, share);
    const ending = await inCaller(() => block.run(() => this.#work(share), observed));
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
        ({ grant } = await this.#member.read(held.lifetime));
        if (held.lifetime.aborted) grant.end(held.lifetime.reason);
      } catch (error) {
        const message = `the share of ${this.#line} could not be confirmed: ${messageOf(error)}`;
        held.end(error instanceof LostError ? error : createError("LOST", message, { cause: error }));
      }
    }
    unsubscribe();
  }
}
