import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import {
  AuthError,
  ConclaveError,
  createError,
  hasReason,
  messageOf,
  namedIfRejected,
  OutcomeUnknownError,
  UnavailableError,
} from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import { Attempts } from "../rpc/attempts.js";
import type { Prepared } from "../rpc/rpc.js";
import { pause, Scope, type Signal, settles } from "../util/abort.js";
import { confirm } from "./confirm.js";
import { Stamp, slackMs } from "./deadline.js";
import { WaitScope } from "./enclosing.js";
import type { Grant, GrantKey } from "./grants.js";
import type { Lease } from "./lease.js";

/** How long a canceled request waits for its cleanup, which then continues in the background. */
const undoWaitMs = 1000;
const cancelIntervalMs = 50;

/** A request for grants. */
export interface Acquisition<I extends DescMessage, O extends DescMessage> {
  method: DescMethodUnary<I, O>;
  request: MessageInitShape<I>;
  /** Names the wait queue, in which a session has at most one position. */
  line: string;
  signal: Signal | undefined;
  /** Leaves the wait queue. It is absent if the request does not wait. */
  cancel: (() => Promise<unknown>) | undefined;
  keys(response: MessageShape<O>): GrantKey[];
  /** Releases a grant that the application has not received. */
  giveBack(key: GrantKey): Promise<unknown>;
}

export interface Acquired<O extends DescMessage> {
  response: MessageShape<O>;
  /** Some may already be lost. */
  grants: Grant[];
  sent: Stamp;
  received: Stamp;
}

/** Sends a request, and records its grants. If it fails, it leaves neither a wait nor a grant behind. */
export async function acquire<I extends DescMessage, O extends DescMessage>(
  lease: Lease,
  acquisition: Acquisition<I, O>,
): Promise<Acquired<O>> {
  const { method, line } = acquisition;
  const { rpc } = lease;
  using scope = new Scope(acquisition.signal, lease.lifetime, rpc.closing);
  const blocks = acquisition.cancel !== undefined;
  const attempts = new Attempts("once");
  const prepared = await rpc.prepare<I>(method, acquisition.request, { blocks });
  let entered = false;
  let response: MessageShape<O> | undefined;
  try {
    await enter(lease, line, scope);
    entered = true;
    const sent = new Stamp();
    const options = { signal: scope, timeoutMs: blocks ? Infinity : undefined, blocks, attempts };
    response = (await rpc.send(method, prepared, options)).message;
    const received = new Stamp();
    const grants = await admit(lease, acquisition.keys(response), sent, attempts.unknown, scope, acquisition.signal);
    prepared[Symbol.dispose]();
    lease.lines.delete(line);
    return { response, grants, sent, received };
  } catch (error) {
    lease.loseIfGone(error);
    const failure = !lease.alive ? lease.lifetime.reason : scope.aborted ? scope.reason : explain(error);
    if (lease.valid && (response || hasReason(error, "OUTCOME_UNKNOWN"))) {
      const undone = undo(lease, acquisition, prepared, response).finally(() => prepared[Symbol.dispose]());
      await settles(occupy(lease, line, undone), undoWaitMs);
    } else {
      prepared[Symbol.dispose]();
      if (entered) lease.lines.delete(line);
    }
    throw failure === error ? namedIfRejected(line.replace(/ \([^"]*\)$/, ""), error) : failure;
  }
}

/** The outcome of a request that is undone is not unknown, so the cause is reported instead. */
function explain(error: unknown): unknown {
  if (!hasReason(error, "OUTCOME_UNKNOWN")) return error;
  if (!hasReason(error.cause, "OUTCOME_UNKNOWN")) return error.cause ?? error;
  return createError("UNAVAILABLE", "the request timed out", { cause: error.cause });
}

/** Keeps the session out of a wait queue until `cleanup` settles. The result never rejects. */
export function occupy(lease: Lease, line: string, cleanup: Promise<unknown>): Promise<void> {
  const leave = (): void => void lease.lines.delete(line);
  const done = cleanup.then(leave, leave);
  lease.lines.set(line, done);
  return done;
}

/** Waits for earlier cleanup, because a late cancellation would remove the new request. */
async function enter(lease: Lease, line: string, signal: Signal): Promise<void> {
  for (;;) {
    lease.check();
    signal.throwIfAborted();
    const state = lease.lines.get(line);
    if (state === undefined) break;
    if (typeof state === "string") {
      const message = `this session already ${state === "held" ? "holds" : "waits for"} ${line}; tasks that exclude each other need a session each`;
      throw createError(state === "held" ? "ALREADY_HELD" : "ALREADY_WAITING", message);
    }
    await settles(state, Infinity, { signal });
  }
  lease.lines.set(line, "waiting");
}

/**
 * Records the grants of a response, and confirms those that may be outdated: a resent request gets the first
 * response even after a break, and a renewal that passed a slow response has not checked its grants.
 */
async function admit(
  lease: Lease,
  keys: GrantKey[],
  sent: Stamp,
  resent: boolean,
  signal: Signal,
  caller: Signal | undefined,
): Promise<Grant[]> {
  if (keys.some((key) => key.token <= 0n)) throw createError("INTERNAL", "the response has no valid fencing token");
  lease.check();
  const grants = keys.map((key) => lease.grants.add(key));
  const slow = sent.ageMs > slackMs(lease.ttlMs);
  const doubtful = grants.filter((grant) => resent || (slow && lease.keeper.mayFollow(grant.key.token)));
  try {
    if (doubtful.length > 0) await confirm(lease, doubtful, { signal });
    lease.check();
    if (caller instanceof WaitScope) caller.throwIfAborted();
  } catch (error) {
    for (const grant of grants) grant.end(error);
    throw error;
  }
  if (grants.length > 0) lease.watch();
  return grants;
}

/** Learns the outcome of an abandoned request, and releases what it has granted. It never rejects. */
async function undo<I extends DescMessage, O extends DescMessage>(
  lease: Lease,
  acquisition: Acquisition<I, O>,
  prepared: Prepared<I>,
  known: MessageShape<O> | undefined,
): Promise<void> {
  try {
    const response = known ?? (await withdraw(lease, acquisition, prepared));
    const giveBack = (key: GrantKey): Promise<unknown> =>
      acquisition.giveBack(key).catch((error) => releaseFailed(lease, acquisition.line, error));
    await Promise.all(acquisition.keys(response).map(giveBack));
  } catch (error) {
    lease.loseIfGone(error);
    if (hasReason(explain(error), "PERMISSION_DENIED") && (await leftNothing(lease, acquisition))) return;
    if (!isOutcome(error)) giveUp(lease, `a request for ${acquisition.line} could not be undone`, error);
  }
}

/** Cancels a wait whose resend was denied, and reports whether the session has nothing from it. */
async function leftNothing<I extends DescMessage, O extends DescMessage>(
  lease: Lease,
  { cancel, request }: Acquisition<I, O>,
): Promise<boolean> {
  if (!cancel) return false;
  const { name, ask } = request as { name?: string; ask?: bigint };
  try {
    await cancel().catch((error) => {
      if (!hasReason(error, "TICKET_NOT_FOUND")) throw error;
    });
    if (ask) return true; // CancelLocks releases any grant. The others miss one that needed no wait.
    const listed = await lease.call(LeaseService.method.getLease, { leaseId: lease.id, grants: true });
    const unknown = listed.grants.some((key) => (name ?? key.name) === key.name && !lease.grants.find(key));
    return listed.checked !== undefined && listed.nextGrants.length === 0 && !unknown;
  } catch {
    return false;
  }
}

/** Handles a release that is no longer retried. */
export function releaseFailed(lease: Lease, line: string, error: unknown): void {
  if (!isGone(error)) giveUp(lease, `${line} could not be released`, error);
}

/** Lets a session expire, because its renewals may keep a grant that the application does not hold. */
export function giveUp(lease: Lease, problem: string, cause: unknown): void {
  if (!lease.alive) return;
  const message = `the session was given up: ${problem}: ${messageOf(cause)}`;
  lease.lose(createError("SESSION_LOST", message, { cause }), { expires: true });
}

/** Reports whether an error is the result of a request, and not only of its last attempt. */
function isOutcome(error: unknown): boolean {
  if (error instanceof AuthError || error instanceof OutcomeUnknownError || error instanceof UnavailableError) {
    return false;
  }
  return error instanceof ConclaveError && !hasReason(error, "INTERNAL", "UNIMPLEMENTED");
}

/** Resends a request, and cancels it until it returns, because it may still be in transit. */
async function withdraw<I extends DescMessage, O extends DescMessage>(
  lease: Lease,
  { method, cancel, line }: Acquisition<I, O>,
  prepared: Prepared<I>,
): Promise<MessageShape<O>> {
  using pending = new Scope(lease.validity);
  const cancelRepeatedly = async (): Promise<void> => {
    while (cancel && !pending.aborted) {
      let delay = cancelIntervalMs;
      try {
        await cancel();
      } catch (error) {
        lease.rpc.log.debug(`canceling the wait for ${line} failed, retrying: ${messageOf(error)}`);
        if (!hasReason(error, "TICKET_NOT_FOUND")) delay *= 10;
      }
      await pause(delay, { signal: pending });
    }
  };
  const canceled = cancelRepeatedly();
  try {
    const attempts = new Attempts("once");
    attempts.mayHaveApplied();
    const options = { signal: lease.validity, timeoutMs: Infinity, blocks: cancel !== undefined, cleanup: true };
    return (await lease.rpc.send(method, prepared, { ...options, attempts })).message;
  } finally {
    pending.abort();
    await canceled;
  }
}

/** Reports whether the server has rejected a request because its grant has already ended. */
export function isGone(error: unknown): boolean {
  return hasReason(
    error,
    "NOT_HELD",
    "STALE_TOKEN",
    "NO_LEADER",
    "STALE_RECEIPT",
    "JOB_NOT_FOUND",
    "QUEUE_NOT_FOUND",
    "WRONG_STATE",
  );
}
