// This file follows docs/contributing/client-protocol.md, "One call for each partition".

import { createError, hasReason, LostError, messageOf, released } from "./errors.js";
import { Block } from "./lease/block.js";
import { Grant } from "./lease/grants.js";
import type { Assignment, Code, End, Member } from "./member.js";
import { Partition, tokensOf } from "./share.js";
import { causedBy, onAbort, pause, Scope } from "./util/abort.js";
import { Backoff } from "./util/backoff.js";

/** Lengthens the backoff of a retry for a partition's callback, to at most 10 s. */
const restartFactor = 10;
/** How long a call must last to reset that backoff. */
const steadyMs = 10_000;
/** How long a stopping member waits for all calls, before it yields partitions one by one. */
const leaveTogetherMs = 200;

/** Starts, stops and yields the partitions of one membership. */
export class Dispatcher {
  readonly #member: Member;
  readonly #code: Code;
  readonly #work: (partition: Partition) => unknown;
  /** Stops all calls. */
  readonly #halt = new Scope();
  /** The scope that stops each runner. */
  readonly #owned = new Map<number, Scope>();
  /** The end of the last runner of each partition. */
  readonly #runners = new Map<number, Promise<void>>();
  #surplus = new Map<number, bigint>();
  #ended: [number, bigint][] = [];
  #wake: Scope | undefined;
  /** The membership. Unlike the grant of a share, it outlasts a rebalance. */
  #held!: Grant;
  #generation = 0n;
  #revision = 0n;
  /** The error of a callback that no restart can fix. */
  #failure: End;

  constructor(member: Member, code: Code, work: (partition: Partition) => unknown) {
    this.#member = member;
    this.#code = code;
    this.#work = work;
  }

  /** Ends when all calls have ended, also if the session is lost. It rejects at a loss or a stop. */
  async run(): Promise<End> {
    const { lease } = this.#member;
    const first = await this.#member.read(this.#code.wait, { membership: true });
    const held = first.membership as Grant;
    this.#held = held;
    using signal = new Scope(held.lifetime, this.#code.wait, this.#halt);
    onAbort(signal, () => this.#halt.abort(signal.reason));
    const error = await this.#follow(first, signal).catch((error: unknown) => error);
    if (error instanceof LostError && !this.#code.wait.aborted) held.end(error);
    this.#halt.abort(error);

    using busy = new Scope(lease.lifetime);
    const idle = Promise.all(this.#runners.values()).then(() => busy.abort());
    await pause(leaveTogetherMs, { signal: busy });
    if (!busy.aborted && !held.lifetime.aborted) await this.#leaveGradually(busy).catch(() => {}); // the leave gives up all
    await idle; // the next membership could be given a partition that is still running
    if (this.#failure) return this.#failure;
    throw error;
  }

  async #leaveGradually(signal: Scope): Promise<never> {
    await this.#member.yield([], signal, true);
    return await this.#follow(await this.#member.read(signal, { afterRevision: this.#revision }), signal);
  }

  /** Applies each share, until the signal aborts or a request fails. */
  async #follow(first: Assignment, signal: Scope): Promise<never> {
    for (let share = first; ; share = await this.#member.read(signal, { afterRevision: this.#revision })) {
      this.#apply(share);
      try {
        await this.#yieldUntilChanged(share.grant, signal);
      } finally {
        share.grant.end(released(`the share of ${this.#member.line} has changed`));
      }
    }
  }

  /** Starts the new partitions of a share, and stops its surplus. */
  #apply({ member, generation }: Assignment): void {
    [this.#revision, this.#generation, this.#surplus] = [member.revision, generation, tokensOf(member.surplus)];
    const moves = createError("PARTITIONS_CHANGED", `the partition moves to another member of ${this.#member.line}`);
    for (const [number, token] of [...this.#surplus, ...tokensOf(member.partitions)]) {
      if (!this.#owned.has(number)) this.#start(number, token);
      if (this.#surplus.has(number)) this.#owned.get(number)?.abort(moves);
    }
  }

  async #yieldUntilChanged({ lifetime }: Grant, signal: Scope): Promise<void> {
    while (!signal.aborted && !lifetime.aborted) {
      const batch = [];
      for (const [number, token] of this.#ended.splice(0)) {
        this.#owned.delete(number);
        if (this.#surplus.has(number)) batch.push({ first: number, last: number, token });
        else this.#start(number, token); // a later rebalance has left it here
      }
      using wake = new Scope(signal, lifetime);
      this.#wake = wake;
      await (batch.length > 0 ? this.#member.yield(batch, signal) : pause(Infinity, { signal: wake }));
    }
    signal.throwIfAborted();
    if (!hasReason(lifetime.reason, "PARTITIONS_CHANGED")) throw lifetime.reason;
  }

  /** Starts the runner of a partition. It calls nothing before the whole share has been applied. */
  #start(number: number, token: bigint): void {
    const stop = new Scope(this.#halt);
    const runner = Promise.resolve().then(async () => {
      await this.#repeat(number, token, stop);
      stop[Symbol.dispose]();
      this.#ended.push([number, token]);
      this.#wake?.abort(null);
    });
    this.#owned.set(number, stop);
    this.#runners.set(number, runner);
  }

  async #repeat(number: number, token: bigint, signal: Scope): Promise<void> {
    const backoff = new Backoff();
    while (this.#member.lease.alive && !signal.aborted) {
      const began = performance.now();
      await this.#call(number, token, signal);
      if (performance.now() - began > steadyMs) backoff.reset();
      await pause(restartFactor * backoff.next(), { signal });
    }
  }

  /** It never rejects. */
  async #call(number: number, token: bigint, stopped: Scope): Promise<void> {
    const { lease, name, line } = this.#member;
    const { telemetry, log } = lease.rpc;
    const held = this.#held;
    const grant = new Grant(held.key, () => {});
    const unfollow = onAbort(held.lifetime, () => grant.end(held.lifetime.reason, held));
    using stop = new Scope(grant.lifetime, stopped);
    const partition = new Partition({ lease, grant, stop, generation: this.#generation }, number, token);
    const operation = { name, kind: "partitions" } as const;
    const observed = telemetry?.start({ type: "conclave.block", ...operation });
    onAbort(grant.lifetime, () => {
      const { reason } = grant.lifetime;
      if (reason instanceof LostError) telemetry?.lost({ type: "conclave.block.lost", ...operation }, reason);
    });
    this.#code.ran = true;
    const block = new Block(lease, grant, partition);
    const ending = await this.#code.inCaller(() => block.run(() => this.#work(partition), observed));
    const loss = partition.held ? undefined : grant.lifetime.reason;
    const failure = ending.type === "returned" || causedBy(ending.error, stop) ? undefined : ending;
    unfollow();
    grant.end(released(`the call for partition ${number} of ${line} has ended`));
    if (loss instanceof LostError) observed?.end("lost", loss);
    else observed?.end(failure ? "failed" : "ok", failure?.error);
    if (failure?.type === "lazy") {
      this.#failure ??= failure;
      this.#halt.abort(failure.error);
    } else if (failure) {
      log.warn(`the work on partition ${number} of ${line} failed: ${messageOf(failure.error)}`);
    }
  }
}
