import { messageOf } from "../errors.js";
import { Lost_Kind } from "../gen/conclave/v1/types_pb.js";
import type { Rpc } from "../rpc/rpc.js";
import type { Observed } from "../telemetry.js";
import { onAbort, settles } from "../util/abort.js";
import { invalid } from "../util/arguments.js";
import type { Alarm } from "../watchdog.js";
import { type Deadline, Stamp, slackMs } from "./deadline.js";
import { type Owner, runInside } from "./enclosing.js";
import { describeGrant, type Grant } from "./grants.js";

/** How long closing and workers wait for a block after its signal. */
export const stopWaitMs = 2000;

/** What a block needs of its lease. */
export interface BlockHost {
  readonly rpc: Rpc;
  readonly ttlMs: number;
  readonly deadline: Deadline;
  readonly blocks: Set<Block>;
}

/** How the application's function has ended. It is `lazy` if it has returned code that is yet to run. */
export type Ending<T> = { type: "returned"; value: T } | { type: "threw" | "lazy"; error: unknown };

/**
 * Application code under a grant. Every callback, handler and `await using` statement has one. While it is open,
 * its session is not revoked. If it outlasts its time to stop, it logs an error, or with `exitOnLoss` ends the process.
 */
export class Block {
  /** False for a hold without a block, which only `exitOnLoss` treats as running code. It ends with its session. */
  entered = false;
  readonly isJob: boolean;
  readonly grant: Grant;
  readonly owner: Owner;
  readonly #lease: BlockHost;
  readonly #claimStopInMs: (() => number) | undefined;
  readonly #alarm: Alarm | undefined;
  readonly #unsubscribe: () => void;
  #signaled: Stamp | undefined;
  /** When the client learned that the server has ended the grant. */
  #displaced: Stamp | undefined;
  #timer: NodeJS.Timeout | undefined;
  #reported = false;
  #ended: Promise<void> | undefined;
  #resolveEnded: (() => void) | undefined;

  /** The grant must be held. For a job, `claimStopInMs` returns the time to stop that its claim leaves. */
  constructor(lease: BlockHost, grant: Grant, owner: Owner, claimStopInMs?: () => number) {
    this.isJob = grant.key.kind === Lost_Kind.CLAIM;
    this.#lease = lease;
    this.grant = grant;
    this.owner = owner;
    this.#claimStopInMs = claimStopInMs;
    const exempt = this.isJob || grant.key.kind === Lost_Kind.BARRIER;
    this.#alarm = exempt ? undefined : lease.rpc.watchdog?.alarm(describeGrant(grant.key));
    lease.blocks.add(this);
    this.setAlarm();
    this.#unsubscribe = onAbort(grant.lifetime, () => {
      this.#signaled ??= new Stamp();
      if (!grant.expires) this.#displaced = new Stamp();
      this.setAlarm(messageOf(grant.lifetime.reason));
      this.#awaitOverrun();
    });
  }

  get open(): boolean {
    return this.#lease.blocks.has(this);
  }

  /** Resolves when the block has ended. */
  get ended(): Promise<void> {
    this.#ended ??= new Promise((resolve) => {
      this.#resolveEnded = resolve;
      if (!this.open) resolve();
    });
    return this.#ended;
  }

  /** Runs the code, and ends the block when its result has settled. It never rejects. */
  async run<T>(own: () => T | PromiseLike<T>, observed?: Observed): Promise<Ending<T>> {
    this.entered = true;
    const code = observed ? () => observed.run(own) : own;
    try {
      const value = await runInside(this, code);
      if (!isLazy(value)) return { type: "returned", value };
      const message = `the function for ${describeGrant(this.grant.key)} returned a generator, whose code would run after the grant has ended; iterate over it inside the function`;
      return { type: "lazy", error: invalid(message) };
    } catch (error) {
      return { type: "threw", error };
    } finally {
      this.end();
    }
  }

  /** Reports whether the block ends within `stopWaitMs` of its signal, which it must have received. */
  stops(): Promise<boolean> {
    this.#signaled ??= new Stamp();
    return settles(this.ended, stopWaitMs - this.#signaled.ageMs);
  }

  /** Records that the code has ended, or that the application has released the grant. */
  end(): void {
    if (!this.#lease.blocks.delete(this)) return;
    this.#alarm?.cancel();
    this.#unsubscribe();
    clearTimeout(this.#timer);
    if (this.#stopInMs <= 0) this.#reportOverrun(); // the timer cannot run while the event loop is blocked
    this.#resolveEnded?.();
  }

  /** Passes the current time to stop to the watchdog, which cannot ask a blocked event loop for it. */
  setAlarm(why?: string): void {
    this.#alarm?.set(this.#stopInMs, this.#lease.deadline.slackMs, why);
  }

  /** Applies a time to stop that a disconnect has changed. */
  reschedule(): void {
    this.setAlarm();
    clearTimeout(this.#timer);
    if (this.grant.lifetime.aborted) this.#awaitOverrun();
  }

  get #stopInMs(): number {
    const { deadline, ttlMs } = this.#lease;
    const displacedMs = this.#displaced ? slackMs(ttlMs) / 2 - this.#displaced.ageMs : Infinity;
    return Math.min(deadline.stopInMs, displacedMs, this.#claimStopInMs?.() ?? Infinity);
  }

  #awaitOverrun(): void {
    const check = (): void => (this.#stopInMs > 0 ? this.#awaitOverrun() : this.#reportOverrun());
    this.#timer = setTimeout(check, Math.max(1, Math.ceil(this.#stopInMs))).unref();
  }

  #reportOverrun(): void {
    if (this.#reported) return;
    this.#reported = true;
    const { key, lifetime } = this.grant;
    const why = lifetime.aborted ? messageOf(lifetime.reason) : "the event loop was blocked";
    this.#lease.rpc.log.error(
      `the code under ${describeGrant(key)} did not stop in time, and may overlap with its successor: ${why}`,
    );
  }
}

/**
 * Reports whether a value is a generator, also a compiled one, or a chain of iterator helpers. Other iterables are
 * results: the iterators of collections have no `throw`.
 */
function isLazy(value: unknown): boolean {
  if (typeof value !== "object" || value === null || !("next" in value)) return false;
  if (Reflect.get(value, Symbol.toStringTag) === "Iterator Helper") return true;
  return ["next", "return", "throw"].every((name) => typeof Reflect.get(value, name) === "function");
}
