import { AsyncLocalStorage } from "node:async_hooks";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { afterStart, BusyError, createError, hasReason, LostError, originalOf, StaleFenceError } from "./errors.js";
import { type AcquireMutexRequestSchema, MutexService } from "./gen/conclave/v1/mutex_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { acquire, isGone, releaseFailed } from "./lease/acquire.js";
import type { Ending } from "./lease/block.js";
import { isLost } from "./lease/confirm.js";
import type { Grant, GrantKey } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import { wasClosed } from "./lease/leases.js";
import type { Use } from "./lease/pool.js";
import type { Wait } from "./lease/wait.js";
import type { Rpc } from "./rpc/rpc.js";
import { checkLimit, type Fence, Limited, type Possession, Tenure, type TenureInit } from "./tenure.js";
import { onAbort } from "./util/abort.js";
import { checkCount, checkFunction, checkName, invalid, optionalDuration } from "./util/arguments.js";

export interface LockOptions {
  /** Ends the wait. It has no effect once the lock is held. */
  signal?: AbortSignal;
  /** How long to wait before rejecting with a `BusyError`; 0 does not wait. Default: no limit. */
  timeoutMs?: number;
  /** Share the lock with other readers. */
  shared?: boolean;
  /** Take one slot of a semaphore with this many. */
  slots?: number;
  /** How long the lock stays unavailable after its holder's session has expired. Default: 0. */
  lockDelayMs?: number;
  /** The hold is lost after this long without a call of its `extend`; at least 100. Default: no limit. */
  timeLimitMs?: number;
  /** Shown to operators with the hold. */
  purpose?: string;
  /**
   * The holds that the caller keeps while waiting, for deadlock detection. Default: those of the enclosing
   * `withLock` calls. A hold from `lock` or `tryLock` counts only if it is listed here.
   */
  keeps?: readonly Hold[];
}

/** The block of `withLock`. It has ended when its result has settled, which must not be a generator. */
export type LockCallback<T> = (hold: Hold) => T | PromiseLike<T>;

/** A lock that is held. */
export class Hold extends Tenure {
  /** The slot of a shared lock or a semaphore; 0 for an exclusive lock. */
  readonly slot: number;

  constructor(init: TenureInit) {
    super(init);
    this.slot = init.grant.key.slot ?? 0;
  }

  get guard(): Fence["guard"] {
    return { hold: { case: "mutex", value: { name: this.name, token: this.token, slot: this.slot } } };
  }
}

/** Several exclusive locks that were granted together, with one token. The loss of one is the loss of all. */
export class Holds extends Limited implements Fence {
  readonly names: readonly string[];

  constructor(init: TenureInit, names: readonly string[]) {
    super(init, names);
    this.names = names;
  }

  /** It throws, because a request of the low-level API needs the guard of each of the `fences`. */
  get guard(): Fence["guard"] {
    throw invalid("several locks have a guard each; use holds.fences.map((fence) => fence.guard)");
  }

  /** One for each lock. As the `guard` of a write, `Holds` stands for all of them. */
  get fences(): Fence[] {
    const { token } = this;
    return this.names.map((name) => ({
      guard: { hold: { case: "mutex", value: { name, token } } },
      check: () => this.check(),
    }));
  }
}

/** The holds of the enclosing `withLock` blocks. */
const enclosing = new AsyncLocalStorage<{ rpc: Rpc; hold: Hold | Holds }[]>();

/** How many kept holds a request can list. */
const maxKept = 64;

/** Numbers the requests for shared holds in sessions that the application names. */
let lastAsk = 0n;

/** A valid request for a lock. */
interface LockRequest {
  /** Its subject, such as `lock "orders"`. */
  what: string;
  kind: "lock" | "semaphore" | "locks";
  /** The name of the lock, or the first of several. */
  mutex: string;
  options: LockOptions;
  shared?: boolean;
}

export function toRequest(mutex: string, options: LockOptions): LockRequest {
  checkName("the name of a lock", mutex);
  if (options.slots !== undefined) checkCount("slots", options.slots);
  if (options.shared && options.slots !== undefined) throw invalid("set either shared or slots, not both");
  const shared = Boolean(options.shared) || options.slots !== undefined;
  const kind = options.slots === undefined ? "lock" : "semaphore";
  return { mutex, kind, options, shared, what: `lock "${mutex}"` };
}

export function toRequestForAll(given: readonly string[], options: LockOptions): LockRequest & { mutexes: string[] } {
  const mutexes = Array.isArray(given) ? [...new Set(given.map((name) => checkName("the name of a lock", name)))] : [];
  const [mutex] = mutexes;
  if (mutex === undefined) throw invalid("the names must be a list of at least one lock");
  return { mutex, mutexes, kind: "locks", options, what: `locks ${mutexes.map((each) => `"${each}"`).join(", ")}` };
}

/** Reports a request for locks to the observer. */
export function observeWait<T extends { token: bigint }>(
  rpc: Rpc,
  { mutex, kind }: LockRequest,
  wait: Wait,
  take: () => Promise<T>,
): Promise<T> {
  if (!rpc.telemetry) return take();
  const operation = { type: "conclave.lock.wait", name: mutex, kind } as const;
  const observed = rpc.telemetry.start(operation);
  const observe = async (): Promise<T> => {
    try {
      const hold = await take();
      Object.assign(operation, { token: hold.token });
      observed.end("granted");
      return hold;
    } catch (error) {
      const busy = error instanceof BusyError && error.reason !== "DEADLOCK";
      observed.end(busy ? "timeout" : wait.signal.aborted || wasClosed(error) ? "canceled" : "failed", error);
      throw error;
    }
  };
  return observe();
}

function refsOf(hold: Hold | Holds): { name: string; token: bigint; slot: number }[] {
  const { token } = hold;
  if (hold instanceof Holds) return hold.names.map((name) => ({ name, token, slot: 0 }));
  return [{ name: hold.name, token, slot: hold.slot }];
}

/** Starts the wait's timer, and returns the fields that all requests for locks have. */
function fieldsOf(
  lease: Lease,
  options: LockOptions,
  wait: Wait,
): Omit<MessageInitShape<typeof AcquireMutexRequestSchema>, "$typeName"> {
  const inherited = enclosing.getStore()?.flatMap(({ rpc, hold }) => (rpc === lease.rpc ? [hold] : []));
  const kept: readonly (Hold | Holds)[] = options.keeps ?? inherited ?? [];
  return {
    leaseId: lease.id,
    ...wait.begin(),
    lockDelay: optionalDuration("lockDelayMs", options.lockDelayMs),
    timeLimit: optionalDuration("timeLimitMs", options.timeLimitMs),
    card: { ...lease.card, purpose: options.purpose },
    keeps: kept.flatMap((hold) => (hold.held ? refsOf(hold) : [])).slice(-maxKept),
  };
}

/** Without `use`, the application has named the session, which is then the holder. */
export async function takeLock(
  lease: Lease,
  { mutex: name, kind: observedAs, options, shared, what }: LockRequest,
  wait: Wait,
  use?: Use,
): Promise<Hold> {
  const request = { ...fieldsOf(lease, options, wait), separate: use !== undefined };
  const bySession = !use && !shared;
  const common = { what, bySession, signal: wait.signal, blocks: wait.blocks };
  const { method } = MutexService;
  const kind = Lost_Kind.MUTEX;
  const hold = (grants: Grant[], release: (key: GrantKey) => Promise<unknown>): Hold => {
    const grant = grants[0] as Grant;
    return new Hold({ lease, grant, bySession, kind: observedAs, shared, use, release: () => release(grant.key) });
  };

  if (!shared) {
    const { grants, response } = await acquire(lease, {
      ...common,
      method: method.acquireMutex,
      request: { ...request, name },
      keys: ({ token }) => [{ kind, name, token }],
    });
    return await checkLimit(
      hold(grants, ({ token }) => lease.call(method.releaseMutex, { name, token })),
      options,
      response,
    );
  }

  const { grants, response } = await acquire(lease, {
    ...common,
    method: method.acquireLocks,
    request: { ...request, ask: use ? 0n : ++lastAsk, parts: [{ name, units: 1n, room: BigInt(options.slots ?? 0) }] },
    keys: ({ token, slots }) => [{ kind, name, token, slot: slots[0] }],
  });
  return await checkLimit(
    hold(grants, ({ token, slot }) => lease.call(method.releaseLocks, { holds: [{ name, token, slot }] })),
    options,
    response,
  );
}

export async function takeLocks(
  use: Use,
  { mutexes: names, options, what }: ReturnType<typeof toRequestForAll>,
  wait: Wait,
): Promise<Holds> {
  const { lease } = use;
  const { method } = MutexService;
  const { grants, response } = await acquire(lease, {
    method: method.acquireLocks,
    request: { ...fieldsOf(lease, options, wait), separate: true, parts: names.map((name) => ({ name })) },
    what,
    signal: wait.signal,
    blocks: wait.blocks,
    keys: ({ token }) => names.map((name) => ({ kind: Lost_Kind.MUTEX, name, token })),
  });
  for (const ended of grants) {
    onAbort(ended.lifetime, () => {
      for (const other of grants) other.end(ended.lifetime.reason, { expires: ended.expires });
    });
  }
  const grant = grants[0] as Grant;
  const release = async (): Promise<void> => {
    if (grant.lifetime.reason instanceof LostError) return await releaseEach(lease, grants);
    const holds = names.map((name) => ({ name, token: grant.key.token }));
    const { lost } = await lease.call(method.releaseLocks, { holds });
    if (lost[0]) throw createError("NOT_HELD", `lock "${lost[0].name}" is not held`);
  };
  return await checkLimit(new Holds({ lease, grant, kind: "locks", use, release }, names), options, response);
}

/** Releases several locks after the loss of one. Without a permission for that one, a release of all is denied. */
async function releaseEach(lease: Lease, grants: Grant[]): Promise<void> {
  const release = async ({ key }: Grant): Promise<void> => {
    try {
      await lease.call(MutexService.method.releaseLocks, { holds: [{ name: key.name, token: key.token }] });
    } catch (error) {
      if (!isGone(error) && !(await isLost(lease, key))) releaseFailed(lease, `lock "${key.name}"`, error);
    }
  };
  await Promise.all(grants.map(release));
}

/** Converts the rejection of a lock that is in use to `undefined`. */
export async function unlessHeld(attempt: Promise<Hold>): Promise<Hold | undefined> {
  try {
    return await attempt;
  } catch (error) {
    if (hasReason(error, "HELD", "LOCK_DELAY")) return undefined;
    throw error;
  }
}

/** Implements both overloads of `withLock` and `withLocks`. */
export async function runLocked<T, Options extends LockOptions, H extends Hold | Holds>(
  rpc: Rpc,
  lock: (options?: Options) => Promise<H>,
  second: Options | ((hold: H) => T | PromiseLike<T>),
  third: ((hold: H) => T | PromiseLike<T>) | undefined,
): Promise<T> {
  if (typeof second === "function" && third !== undefined) throw invalid("the options must precede the callback");
  const callback = (typeof second === "function" ? second : third) as (hold: H) => T | PromiseLike<T>;
  checkFunction("the callback", callback);
  const hold = await lock(typeof second === "function" ? undefined : second);
  const outer = enclosing.getStore()?.filter((entry) => entry.hold.held) ?? [];
  return await concludeBlock(hold, await hold.run(() => enclosing.run([...outer, { rpc, hold }], callback, hold)));
}

/** Releases a grant after its block, and returns or throws what the caller gets. */
export async function concludeBlock<T>(hold: Possession, ending: Ending<T> | undefined): Promise<T> {
  const early = await hold.exit();
  if (!ending) throw early;
  if (ending.type === "returned") {
    if (early) throw hold.afterReturn(early, ending.value);
    return ending.value;
  }
  const cause = ending.error;
  // The fence's error already reports a loss, and its class also says that nothing was committed.
  const reported = cause instanceof StaleFenceError || early === originalOf(cause);
  const lost = early instanceof LostError && !reported;
  throw afterStart(lost ? createError(early.reason, early.message, { cause }) : cause);
}
