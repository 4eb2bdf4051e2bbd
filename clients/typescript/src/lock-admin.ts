import { durationMs, timestampDate } from "@bufbuild/protobuf/wkt";
import { namedIfRejected } from "./errors.js";
import { type MutexHold, MutexService } from "./gen/conclave/v1/mutex_pb.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import { checkName, optionalInt64 } from "./util/arguments.js";

const { method } = MutexService;

export interface LockHolder {
  token: bigint;
  slot: number;
  identity: string;
  host: string;
  pid: number;
  purpose: string;
  since: Date | undefined;
}

export interface LockInfo {
  /** Empty if the lock is free. A shared lock or a semaphore can have several. */
  holders: LockHolder[];
  /** The number of waiters. */
  waiting: number;
  /** The rest of a lock-delay. */
  delayedMs: number;
}

export interface BreakOptions extends CallOptions {
  /** Break only the hold with this token. Default: all. */
  token?: bigint;
  /** Grant the lock again without waiting for its holder, who may still be running. */
  now?: boolean;
}

function toHolder({ token, slot, card }: MutexHold): LockHolder {
  const { identity = "", host = "", pid = 0n, purpose = "", since } = card ?? {};
  return { token, slot, identity, host, pid: Number(pid), purpose, since: since && timestampDate(since) };
}

export async function lockInfo(rpc: Rpc, name: string, options: CallOptions): Promise<LockInfo> {
  const request = { name: checkName("the name of a lock", name), waiters: 1 };
  const { mutex } = await rpc.call(method.getMutex, request, callOptions(options));
  const holds = mutex?.sharers.length ? mutex.sharers : mutex?.hold ? [mutex.hold] : [];
  return {
    holders: holds.filter((hold) => !hold.delayedFor).map(toHolder),
    waiting: Number(mutex?.waiting ?? 0),
    delayedMs: mutex?.delayedFor ? durationMs(mutex.delayedFor) : 0,
  };
}

export async function breakLock(
  rpc: Rpc,
  actor: string,
  name: string,
  reason: string,
  options: BreakOptions,
): Promise<void> {
  const request = {
    name: checkName("the name of a lock", name),
    reason: checkName("the reason", reason),
    actor,
    token: optionalInt64("token", options.token),
    now: options.now,
  };
  await rpc.call(method.breakMutex, request, callOptions(options)).catch((error) => {
    throw namedIfRejected(`lock "${name}"`, error);
  });
}
