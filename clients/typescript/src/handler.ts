// Calls a worker's handler, and converts its ending to the job's outcome.

import { type Claim, type Outcome, stopped } from "./claim.js";
import type { Codec } from "./codecs.js";
import { framesOf, hasReason, messageOf } from "./errors.js";
import { Bury, Job, Later } from "./job.js";
import type { Ending } from "./lease/block.js";
import { causedBy, type Scope } from "./util/abort.js";

/** Returns the job for the handler, or the outcome of one whose body cannot be decoded. */
export function toJob<T>(claim: Claim, codec: Codec): Job<T> | Outcome {
  try {
    return new Job(claim, codec.decodeBody(claim.job) as T);
  } catch (error) {
    const { log } = claim.lease.rpc;
    if (hasReason(error, "INVALID_ARGUMENT")) {
      log.warn(`burying ${claim.description}: ${messageOf(error)}`);
      return { type: "buried", reason: messageOf(error) };
    }
    log.warn(`burying ${claim.description}, which is not JSON; for other data, set the queue's format`);
    return { type: "buried", reason: "the job's body is not valid JSON" };
  }
}

/** With `results`, the handler's return value is stored in that format. */
export function outcomeOf(
  job: Job<unknown>,
  claim: Claim,
  ending: Ending<unknown>,
  stop: Scope,
  results?: Codec,
): Outcome {
  // A handler that returns after its signal may have ended early.
  if (ending.type === "lazy" || (claim.lifetime.aborted && claim.held)) return stopped;
  if (ending.type !== "returned") return ofError(claim, ending.error, stop);
  const { value } = ending;
  if (value instanceof Later || value instanceof Bury) return ofError(claim, value, stop);
  try {
    if (results && value !== undefined) job.setResult(results.encode(value));
    return { type: "done" };
  } catch (error) {
    // A retry would fail in the same way.
    const reason = `the handler succeeded, but its result cannot be stored: ${messageOf(error)}`;
    return { type: "buried", reason, error };
  }
}

function ofError(claim: Claim, error: unknown, stop: Scope): Outcome {
  const reason = messageOf(error);
  if (error instanceof Later) return { type: "postponed", reason, delayMs: error.delayMs };
  const frames = framesOf(error);
  const text = reason.slice(0, 1024) + frames;
  const stack = frames && text;
  if (error instanceof Bury) return { type: "buried", reason, stack, error };
  if (causedBy(error, stop)) return stopped;
  if (claim.held) claim.lease.rpc.log.warn(`${claim.description} failed in attempt ${claim.job.attempt}: ${text}`);
  return { type: "failed", reason, stack, error };
}
