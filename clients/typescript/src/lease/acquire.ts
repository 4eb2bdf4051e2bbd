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
import type { RequestId } from "../gen/conclave/v1/types_pb.js";
import { Attempts } from "../rpc/attempts.js";
import { NoDescriptorError } from "../rpc/quota.js";
import { Scope, type Signal, settles } from "../util/abort.js";
import { confirm } from "./confirm.js";
import { Stamp, slackMs } from "./deadline.js";
import { WaitScope } from "./enclosing.js";
import type { Grant, GrantKey } from "./grants.js";
import type { Lease } from "./lease.js";

/** How long a canceled request waits for its cleanup, which then continues in the background. */
const undoWaitMs = 1000;

/** A request for grants. */
export interface Acquisition<I extends DescMessage, O extends DescMessage> {
  method: DescMethodUnary<I, O>;
  request: MessageInitShape<I>;
  /** Names its subject, such as `lock "orders"`. */
  what: string;
  /** Whether the session is the holder, and so can have only one request for the subject. */
  bySession?: boolean;
  signal: Signal | undefined;
  /** Whether it joins a wait queue. */
  blocks: boolean;
  /** It cannot be canceled, so it continues for as long as the session lasts. */
  persists?: boolean;
  keys?(response: MessageShape<O>): GrantKey[];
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
  const { method, what, bySession, blocks, persists } = acquisition;
  const { rpc } = lease;
  using scope = new Scope(acquisition.signal, lease.lifetime, persists ? undefined : rpc.closing);
  const attempts = new Attempts("once");
  const prepared = await rpc.prepare<I>(method, acquisition.request, { blocks });
  const fields: { requestId?: RequestId; separate?: boolean } = prepared.message as object;
  let response: MessageShape<O> | undefined;
  try {
    const earlier = bySession && lease.endings.get(what);
    if (earlier) await settles(earlier, Infinity, { signal: scope });
    lease.check();
    scope.throwIfAborted();
    const sent = new Stamp();
    const timeoutMs = blocks || persists ? Infinity : undefined;
    response = (await rpc.send(method, prepared, { signal: scope, timeoutMs, blocks, cleanup: persists, attempts }))
      .message;
    const received = new Stamp();
    const lost = "lost" in response && response.lost === true;
    const grants = await admit(lease, acquisition.keys?.(response) ?? [], sent, lost, scope, acquisition.signal);
    prepared[Symbol.dispose]();
    return { response, grants, sent, received };
  } catch (error) {
    lease.loseIfGone(error);
    const failure = !lease.alive ? lease.lifetime.reason : scope.aborted ? scope.reason : explain(error);
    const open =
      response || hasReason(error, "TICKET_NOT_FOUND", "INTERNAL") || (attempts.unknown && !isOutcome(error));
    if (lease.valid && open && fields.requestId) {
      const canceled = cancel(lease, what, fields.requestId).finally(() => prepared[Symbol.dispose]());
      if (bySession) holdBack(lease, what, canceled);
      await settles(canceled, undoWaitMs);
    } else {
      prepared[Symbol.dispose]();
    }
    if (fields.separate && ignoredSeparate(failure)) throw notUpgraded("separate requests", failure);
    throw failure === error ? namedIfRejected(what, error) : failure;
  }
}

/** A node of 0.7.0 drops the field, and then takes the session for the holder. */
function ignoredSeparate(error: unknown): boolean {
  if (hasReason(error, "INVALID_ARGUMENT")) return error.message.startsWith("ask is required");
  return hasReason(error, "ALREADY_HELD", "ALREADY_WAITING");
}

export function notUpgraded(what: string, cause?: unknown): ConclaveError {
  const message = `a node does not know ${what}; upgrade the cluster, and finalize the upgrade`;
  return createError("NOT_UPGRADED", message, { cause });
}

/** The outcome of a request that is undone is not unknown, so the cause is reported instead. */
function explain(error: unknown): unknown {
  if (!hasReason(error, "OUTCOME_UNKNOWN")) return error;
  if (!hasReason(error.cause, "OUTCOME_UNKNOWN")) return error.cause ?? error;
  return createError("UNAVAILABLE", "the request timed out", { cause: error.cause });
}

/** Delays the session's next request for a subject until a release or a cancellation has ended, or it would find this one. */
export function holdBack(lease: Lease, what: string, ending: Promise<unknown>): void {
  const all = Promise.allSettled([lease.endings.get(what), ending]).then(() => {
    if (lease.endings.get(what) === all) lease.endings.delete(what);
  });
  lease.endings.set(what, all);
}

/**
 * Records the grants of a response, and confirms those that may be outdated: the response to a retry says if one was
 * `lost`, and a renewal that passed a slow response has not checked its grants.
 */
async function admit(
  lease: Lease,
  keys: GrantKey[],
  sent: Stamp,
  lost: boolean,
  signal: Signal,
  caller: Signal | undefined,
): Promise<Grant[]> {
  if (keys.some((key) => key.token <= 0n)) throw createError("INTERNAL", "the response has no valid fencing token");
  lease.check();
  const grants = keys.map((key) => lease.grants.add(key));
  const slow = sent.ageMs > slackMs(lease.ttlMs);
  const doubtful = grants.filter((grant) => lost || (slow && lease.keeper.mayFollow(grant.key.token)));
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

/** Ends a request's wait or grant, also if the request has yet to arrive. It never rejects. */
async function cancel(lease: Lease, what: string, request: RequestId): Promise<void> {
  try {
    await lease.call(LeaseService.method.cancelRequest, { request });
  } catch (error) {
    const cause = hasReason(error, "UNIMPLEMENTED") ? notUpgraded("CancelRequest", error) : error;
    giveUp(lease, `a request for ${what} could not be undone`, cause);
  }
}

/** Handles a release that is no longer retried. */
export function releaseFailed(lease: Lease, what: string, error: unknown): void {
  if (!isGone(error)) giveUp(lease, `${what} could not be released`, error);
}

/** Lets a session expire, because its renewals may keep a grant that the application does not hold. */
export function giveUp(lease: Lease, problem: string, cause: unknown): void {
  if (!lease.alive) return;
  const message = `the session was given up: ${problem}: ${messageOf(cause)}`;
  lease.lose(createError("SESSION_LOST", message, { cause }), { expires: true });
}

/** Reports whether an error is the result of a request, and not only of its last attempt. */
function isOutcome(error: unknown): boolean {
  const ofAttempt = [AuthError, OutcomeUnknownError, UnavailableError, NoDescriptorError];
  if (ofAttempt.some((type) => error instanceof type)) return false;
  return error instanceof ConclaveError && !hasReason(error, "INTERNAL", "UNIMPLEMENTED");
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
