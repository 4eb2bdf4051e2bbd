import { AsyncLocalStorage } from "node:async_hooks";
import { afterStart, createError, hasReason, LostError, originalOf, StaleFenceError } from "./errors.js";
import { MutexService } from "./gen/conclave/v1/mutex_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { acquire } from "./lease/acquire.js";
import type { Grant, GrantKey } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { Seat, Use } from "./lease/seats.js";
import type { Wait } from "./lease/wait.js";
import type { Rpc } from "./rpc/rpc.js";
import { type Fence, Tenure, type TenureInit } from "./tenure.js";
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

/** The holds of the enclosing `withLock` blocks. */
const enclosing = new AsyncLocalStorage<{ rpc: Rpc; hold: Hold }[]>();

/** How many kept holds a request can list. */
const maxKept = 64;

/** Identifies a request to CancelLocks. */
let lastAsk = 0n;

/** A valid request for a lock. */
interface LockRequest extends Required<Use> {
  mutex: string;
  options: LockOptions;
  ask: bigint;
}

export function toRequest(mutex: string, options: LockOptions): LockRequest {
  checkName("the name of a lock", mutex);
  if (options.slots !== undefined) checkCount("slots", options.slots);
  if (options.shared && options.slots !== undefined) throw invalid("set either shared or slots, not both");
  const shared = Boolean(options.shared) || options.slots !== undefined;
  const ask = shared ? ++lastAsk : 0n;
  const name = `lock "${mutex}"`;
  return { mutex, options, ask, shared, name, line: shared ? `${name} (request ${ask})` : name };
}

export async function takeLock(
  lease: Lease,
  { mutex: name, options, ask, shared, line }: LockRequest,
  wait: Wait,
  seat?: Seat,
): Promise<Hold> {
  const inherited = enclosing.getStore()?.flatMap(({ rpc, hold }) => (rpc === lease.rpc ? [hold] : []));
  const kept = (options.keeps ?? inherited ?? []).filter((hold) => hold.held).slice(-maxKept);
  const leaseId = lease.id;
  const request = {
    leaseId,
    ...wait.begin(),
    lockDelay: optionalDuration("lockDelayMs", options.lockDelayMs),
    card: { ...lease.card, purpose: options.purpose },
    keeps: kept.map((hold) => ({ name: hold.name, token: hold.token, slot: hold.slot })),
  };
  const { signal, blocks } = wait;
  const { method } = MutexService;
  const kind = Lost_Kind.MUTEX;
  const hold = (grants: Grant[], release: (key: GrantKey) => Promise<unknown>): Hold => {
    const grant = grants[0] as Grant;
    return new Hold({ lease, grant, line, shared, seat, release: () => release(grant.key) });
  };

  if (!shared) {
    const release = ({ token }: GrantKey): Promise<unknown> => lease.call(method.releaseMutex, { name, token });
    const { grants } = await acquire(lease, {
      method: method.acquireMutex,
      request: { ...request, name },
      line,
      signal,
      cancel: blocks ? () => lease.call(method.cancelAcquire, { name, leaseId }) : undefined,
      keys: ({ token }) => [{ kind, name, token }],
      giveBack: release,
    });
    return hold(grants, release);
  }

  const release = ({ token, slot }: GrantKey): Promise<unknown> =>
    lease.call(method.releaseLocks, { holds: [{ name, token, slot }] });
  const { grants } = await acquire(lease, {
    method: method.acquireLocks,
    request: { ...request, ask, parts: [{ name, units: 1n, room: BigInt(options.slots ?? 0) }] },
    line,
    signal,
    cancel: blocks ? () => lease.call(method.cancelLocks, { leaseId, ask, names: [name] }) : undefined,
    keys: ({ token, slots }) => [{ kind, name, token, slot: slots[0] }],
    giveBack: release,
  });
  return hold(grants, release);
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

/** Implements both overloads of `withLock`. */
export async function runLocked<T, Options extends LockOptions>(
  rpc: Rpc,
  lock: (options?: Options) => Promise<Hold>,
  second: Options | LockCallback<T>,
  third: LockCallback<T> | undefined,
): Promise<T> {
  if (typeof second === "function" && third !== undefined) throw invalid("the options must precede the callback");
  const callback = (typeof second === "function" ? second : third) as LockCallback<T>;
  checkFunction("the callback", callback);
  const hold = await lock(typeof second === "function" ? undefined : second);
  const outer = enclosing.getStore()?.filter((entry) => entry.hold.held) ?? [];
  const ending = await hold.run(() => enclosing.run([...outer, { rpc, hold }], callback, hold));
  const early = await hold.leave();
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
