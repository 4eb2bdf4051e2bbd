import type { Lease } from "./lease/lease.js";
import type { Leases } from "./lease/leases.js";
import { Wait } from "./lease/wait.js";
import {
  type Hold,
  type LockCallback,
  type LockOptions,
  observeWait,
  runLocked,
  takeLock,
  toRequest,
  unlessHeld,
} from "./lock.js";
import { checkOptions, knownOptions } from "./options.js";
import { defined } from "./util/arguments.js";

export interface SessionOptions {
  /** How long the session outlives its last renewal, and so how long a crash blocks others. Default: 10 s. */
  ttlMs?: number;
  /** Replaces the client's `releaseOnDisconnectMs` for this session. */
  releaseOnDisconnectMs?: number;
}

/**
 * A lease that the client renews. Its keys and locks end with it. A session is one holder, so tasks that
 * exclude each other use the client's `withLock` instead. An open session keeps the process alive.
 */
export class Session implements AsyncDisposable {
  /** The ID of the lease. */
  readonly id: bigint;
  /** Aborts when the session is lost or closed. */
  readonly signal: AbortSignal;
  readonly #leases: Leases;
  readonly #lease: Lease;

  constructor(leases: Leases, lease: Lease) {
    this.id = lease.id;
    this.signal = lease.lifetime.signal;
    this.#leases = leases;
    this.#lease = lease;
  }

  /** Reads the clock, and reports whether the session is still valid. */
  get alive(): boolean {
    return this.#lease.alive;
  }

  /** Throws unless the session is still valid. */
  check(): void {
    this.#lease.check();
  }

  /** Waits for a lock in this session. The caller must release it. */
  async lock(name: string, options: LockOptions = {}): Promise<Hold> {
    checkOptions("session.lock", options, knownOptions.sessionLock);
    return await this.#lock(name, options);
  }

  async #lock(name: string, options: LockOptions): Promise<Hold> {
    const request = toRequest(name, options);
    using wait = new Wait(request.what, options);
    return await observeWait(this.#lease.rpc, request, wait, () => takeLock(this.#lease, request, wait));
  }

  /** Takes a lock in this session if it is free. */
  async tryLock(name: string, options: Omit<LockOptions, "timeoutMs"> = {}): Promise<Hold | undefined> {
    checkOptions("session.tryLock", options, knownOptions.sessionTryLock);
    return await unlessHeld(this.#lock(name, { ...defined(options), timeoutMs: 0 }));
  }

  /** Runs `callback` under a lock in this session. It rejects with a `LostError` if the lock was lost. */
  withLock<T>(name: string, callback: LockCallback<T>): Promise<T>;
  withLock<T>(name: string, options: LockOptions, callback: LockCallback<T>): Promise<T>;
  withLock<T>(name: string, second: LockOptions | LockCallback<T>, third?: LockCallback<T>): Promise<T> {
    return runLocked(this.#lease.rpc, (options?: LockOptions) => this.lock(name, options), second, third);
  }

  /**
   * Releases everything that the session holds. It signals running callbacks and waits up to 2 s for them; their
   * locks are kept until they end or expire. If the cluster is unreachable, the release takes up to the TTL.
   */
  close(): Promise<void> {
    return this.#leases.discard(this.#lease);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
