import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import type { ApiClient, ApiOptions } from "./api.js";
import { Balancer, type BalancerOptions } from "./balancer.js";
import { Barrier, type BarrierOptions } from "./barrier.js";
import { type ClientOptions, resolveConfig } from "./config.js";
import { Counter } from "./counter.js";
import { type Instance, listInstances, watchInstances } from "./discovery.js";
import { Election } from "./election.js";
import { InstancePool } from "./instance-pool.js";
import { defaultEnvironment } from "./isolation.js";
import * as keys from "./keys.js";
import { Leases } from "./lease/leases.js";
import { inSharedSession, Wait } from "./lease/wait.js";
import {
  type Hold,
  type Holds,
  type LockCallback,
  type LockOptions,
  observeWait,
  runLocked,
  takeLock,
  takeLocks,
  toRequest,
  toRequestForAll,
  unlessHeld,
} from "./lock.js";
import { type BreakOptions, breakLock, type LockInfo, lockInfo } from "./lock-admin.js";
import { checkOptions, checkRequest, knownOptions } from "./options.js";
import { Partitions, type PartitionsOptions } from "./partitions.js";
import { Queue, type QueueFormat } from "./queue.js";
import { type Rate, RateLimit } from "./rate.js";
import { type RegisterOptions, Registration } from "./registration.js";
import { type CallOptions, callOptions, Rpc } from "./rpc/rpc.js";
import { createApiTransport } from "./rpc/transport.js";
import { Schedule } from "./schedule.js";
import { Session, type SessionOptions } from "./session.js";
import { type Transaction, type TransactionResult, txn } from "./txn.js";
import { checkName, checkString, defined, invalid } from "./util/arguments.js";
import type { Data } from "./values.js";
import { View, type ViewOptions } from "./view.js";
import type { ViewState } from "./view-state.js";
import { type Watch, type WatchOptions, watch } from "./watch.js";

export interface ClientLockOptions extends LockOptions, SessionOptions {}

export interface LocksOptions extends Omit<ClientLockOptions, "shared" | "slots"> {}

/** The block of `withLocks`. */
export type LocksCallback<T> = (holds: Holds) => T | PromiseLike<T>;

/** A client for one namespace of a Conclave cluster. It connects on first use; share one per process. */
export class Conclave implements AsyncDisposable {
  readonly #rpc: Rpc;
  readonly #leases: Leases;
  readonly #balancers = new Map<string, Balancer>();
  #closed: Promise<void> | undefined;

  /** Settings that are not given come from the variables in `env`. */
  constructor(options: ClientOptions = {}, env: Record<string, string | undefined> = defaultEnvironment()) {
    checkOptions("Conclave", options, knownOptions.client);
    checkOptions("tls", options.tls, knownOptions.tls);
    const config = resolveConfig(options, env);
    this.#rpc = new Rpc(config);
    this.#leases = new Leases(this.#rpc, config.identity, config.releaseOnDisconnectMs);
  }

  /**
   * Waits for a lock, runs `callback` and releases the lock. Concurrent calls exclude each other, also within
   * one process. It rejects with a `LostError` if the lock was lost before its release, which is a
   * `LostAfterBlockError` if the callback had resolved.
   */
  withLock<T>(name: string, callback: LockCallback<T>): Promise<T>;
  withLock<T>(name: string, options: ClientLockOptions, callback: LockCallback<T>): Promise<T>;
  withLock<T>(name: string, second: ClientLockOptions | LockCallback<T>, third?: LockCallback<T>): Promise<T> {
    return runLocked(this.#rpc, (options?: ClientLockOptions) => this.lock(name, options), second, third);
  }

  /** Waits for a lock. The caller must release it, for example with `await using`. */
  async lock(name: string, options: ClientLockOptions = {}): Promise<Hold> {
    checkOptions("lock", options, knownOptions.lock);
    return await this.#lock(name, options);
  }

  async #lock(name: string, options: ClientLockOptions): Promise<Hold> {
    const request = toRequest(name, options);
    using wait = new Wait(request.what, options);
    return await observeWait(this.#rpc, request, wait, () =>
      inSharedSession(this.#leases, options, wait, (use) => takeLock(use.lease, request, wait, use)),
    );
  }

  /** Like `withLock`, for up to 16 locks. It takes them in one commit, and holds none while it waits. */
  withLocks<T>(names: readonly string[], callback: LocksCallback<T>): Promise<T>;
  withLocks<T>(names: readonly string[], options: LocksOptions, callback: LocksCallback<T>): Promise<T>;
  withLocks<T>(
    names: readonly string[],
    second: LocksOptions | LocksCallback<T>,
    third?: LocksCallback<T>,
  ): Promise<T> {
    return runLocked(this.#rpc, (options?: LocksOptions) => this.locks(names, options), second, third);
  }

  /** Like `lock`, for up to 16 locks. The caller must release them, also after a loss. */
  async locks(names: readonly string[], options: LocksOptions = {}): Promise<Holds> {
    checkOptions("locks", options, knownOptions.locks);
    const request = toRequestForAll(names, options);
    using wait = new Wait(request.what, options);
    return await observeWait(this.#rpc, request, wait, () =>
      inSharedSession(this.#leases, options, wait, (use) => takeLocks(use, request, wait)),
    );
  }

  /** Returns the holders of a lock, and how many wait for it. */
  async lockInfo(name: string, options: CallOptions = {}): Promise<LockInfo> {
    checkOptions("lockInfo", options, knownOptions.call);
    return await lockInfo(this.#rpc, name, options);
  }

  /** Takes a lock from its holders, who get the reason. The next one starts when they have stopped. It needs `admin`. */
  async breakLock(name: string, reason: string, options: BreakOptions = {}): Promise<void> {
    checkOptions("breakLock", options, knownOptions.break);
    await breakLock(this.#rpc, this.#leases.identity, name, reason, options);
  }

  /** Takes a lock if it is free. */
  async tryLock(name: string, options: Omit<ClientLockOptions, "timeoutMs"> = {}): Promise<Hold | undefined> {
    checkOptions("tryLock", options, knownOptions.tryLock);
    return await unlessHeld(this.#lock(name, { ...defined(options), timeoutMs: 0 }));
  }

  /** Opens a session, for ephemeral keys or for many locks under one lease. */
  async session(options: SessionOptions & CallOptions = {}): Promise<Session> {
    checkOptions("session", options, knownOptions.session);
    return new Session(this.#leases, await this.#leases.open(this.#leases.settings(options), callOptions(options)));
  }

  /** Returns a key, if it exists. */
  async get(key: string, options: keys.GetOptions = {}): Promise<keys.Entry | undefined> {
    checkOptions("get", options, knownOptions.get);
    return await keys.get(this.#rpc, key, options);
  }

  /** Writes a key, and returns the revision. */
  async put(key: string, value: Data, options: keys.PutOptions = {}): Promise<bigint> {
    checkOptions("put", options, knownOptions.put);
    return await keys.put(this.#rpc, key, value, options);
  }

  /** Deletes one key or many, and returns how many existed. */
  async delete(key: string, options: keys.DeleteOptions = {}): Promise<number> {
    checkOptions("delete", options, knownOptions.delete);
    return await keys.remove(this.#rpc, key, options);
  }

  /** Yields the keys with a prefix in order. It reads them in pages, all at one revision. */
  async *range(prefix: string, options: keys.RangeOptions = {}): AsyncGenerator<keys.Entry, void> {
    checkOptions("range", options, knownOptions.range);
    for await (const page of keys.pages(this.#rpc, prefix, options)) yield* page.entries;
  }

  /** Returns the keys with a prefix, and the revision at which they were read. */
  async list(prefix: string, options: keys.RangeOptions = {}): Promise<keys.Snapshot> {
    checkOptions("list", options, knownOptions.range);
    const snapshot: keys.Snapshot = { entries: [], revision: 0n };
    for await (const { entries, revision } of keys.pages(this.#rpc, prefix, options)) {
      for (const entry of entries) snapshot.entries.push(entry);
      snapshot.revision = revision;
    }
    return snapshot;
  }

  /** Evaluates comparisons, and applies one of two lists of operations atomically. */
  txn(transaction: Transaction): Promise<TransactionResult> {
    return txn(this.#rpc, transaction);
  }

  /**
   * Yields each change once and in order, also across reconnects. It throws an error with the reason
   * `COMPACTED` if the changes to resume from were discarded, and `CLUSTER_REPLACED` in a recreated or restored
   * cluster. It has every write that this client makes after the call, even if the iteration begins later. After
   * `await watch.ready`, it also has every later write of other clients.
   */
  watch(key: string, options: WatchOptions = {}): Watch {
    checkOptions("watch", options, knownOptions.watch);
    return watch(this.#rpc, key, options);
  }

  /** Loads the keys with a prefix, and keeps them current. It rejects if `parse` rejects the first state. */
  async view<T = ViewState>(prefix: string, options: ViewOptions<T> = {}): Promise<View<T>> {
    checkOptions("view", options, knownOptions.view);
    return await View.open(this.#rpc, prefix, options);
  }

  /** Returns a barrier. All parties must agree on their number, at most 1000, and on `onLoss`. */
  barrier(name: string, parties: number, options: BarrierOptions = {}): Barrier {
    checkOptions("barrier", options, knownOptions.barrier);
    return new Barrier(this.#leases, name, parties, options);
  }

  /** Returns a group that divides the partitions from 0 to `of - 1`. All members must agree on `of`, at most 4096. */
  partitions(name: string, of: number, options: PartitionsOptions = {}): Partitions {
    checkOptions("partitions", options, knownOptions.partitions);
    return new Partitions(this.#leases, name, of, options);
  }

  election(name: string): Election {
    return new Election(this.#leases, name);
  }

  /** Returns a queue. Unless `format` says otherwise, a string is stored as its text, and other data as JSON. */
  queue(name: string, options: { format: "text" }): Queue<string>;
  queue(name: string, options: { format: "bytes" }): Queue<Uint8Array>;
  queue<T = unknown, R = unknown>(name: string, options?: { format?: "json" }): Queue<T, R>;
  queue<T>(name: string, options: { format?: QueueFormat } = {}): Queue<T> {
    checkOptions("queue", options, knownOptions.queue);
    return new Queue(this.#leases, name, options.format ?? "json");
  }

  schedule(name: string): Schedule {
    return new Schedule(this.#rpc, name);
  }

  counter(name: string): Counter {
    return new Counter(this.#leases, name);
  }

  /** Returns a rate limit. A rate that an administrator has set takes precedence over `rate`. */
  rateLimit(name: string, rate?: Rate): RateLimit {
    checkOptions("rateLimit", rate, knownOptions.rate);
    return new RateLimit(this.#leases, name, rate);
  }

  /** Registers an instance of a service, and keeps it registered until the registration is closed. */
  async register(service: string, address: string, options: RegisterOptions = {}): Promise<Registration> {
    checkOptions("register", options, knownOptions.register);
    return await Registration.open(this.#leases, service, address, options);
  }

  /** Returns the client's balancer for a service. */
  balancer(service: string, options: BalancerOptions = {}): Balancer {
    checkOptions("balancer", options, knownOptions.balancer);
    const zone = checkString("zone", options.zone ?? "");
    if (options.where !== undefined && (typeof options.where !== "object" || Symbol.iterator in Object(options.where)))
      throw invalid("where must be a plain object");
    const where = Object.entries(options.where ?? {}).sort();
    for (const [name, value] of where) checkString(`where.${name}`, value);
    const key = JSON.stringify([checkName("the name of a service", service), zone, where]);
    const balancer = this.#balancers.get(key) ?? new Balancer(this.#rpc, service, new InstancePool(zone, where));
    this.#balancers.set(key, balancer);
    return balancer;
  }

  /** Returns the instances of a service, in any status. */
  async instances(service: string, options: CallOptions = {}): Promise<Instance[]> {
    checkOptions("instances", options, knownOptions.call);
    return await listInstances(this.#rpc, service, options);
  }

  /** Yields the instances of a service now, and again after each change. */
  watchInstances(service: string, options: { signal?: AbortSignal } = {}): AsyncGenerator<Instance[], void> {
    checkOptions("watchInstances", options, knownOptions.stream);
    return watchInstances(this.#rpc, service, options.signal);
  }

  /**
   * Returns a low-level client for a service from `@conclavehq/client/gen/*`. It adds the namespace, request IDs,
   * login and failover, and rejects with this package's errors. It does not renew leases, cancel abandoned
   * waits or resume streams.
   */
  api<Service extends DescService>(service: Service): ApiClient<Service> {
    const calls = Object.entries(createClient(service, createApiTransport(this.#rpc))).map(([name, call]) => [
      name,
      (request: unknown, options?: ApiOptions) => {
        checkOptions(name, options, knownOptions.api);
        checkRequest(service.method[name] as DescMethod, request);
        return (call as (request: unknown, options?: ApiOptions) => unknown)(request, options);
      },
    ]);
    return Object.fromEntries(calls) as ApiClient<Service>;
  }

  /**
   * Aborts all calls, holds and loops without a grace period, and releases what the client holds. It waits up to 2 s
   * for running callbacks, whose grants are kept until they end or expire. For a graceful shutdown, stop the loops
   * with their signals first.
   */
  close(): Promise<void> {
    this.#rpc.beginClose();
    this.#closed ??= this.#leases.close();
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
