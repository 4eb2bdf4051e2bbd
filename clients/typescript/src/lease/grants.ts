import { type ConclaveError, createError, LostError } from "../errors.js";
import { type Lost, Lost_Kind } from "../gen/conclave/v1/types_pb.js";
import type { Log } from "../log.js";
import { Scope } from "../util/abort.js";

/** Identifies a hold, a term or a claim. */
export interface GrantKey {
  kind: Lost_Kind;
  name: string;
  token: bigint;
  slot?: number;
  jobId?: bigint;
}

/** How many losses of unknown grants are remembered. Renewals detect any that are dropped. */
const maxEarlyLosses = 1024;

function idOf({ kind, name, token, slot = 0, jobId = 0n }: GrantKey): string {
  return `${kind}/${token}/${slot}/${jobId}/${name}`;
}

export function describeGrant({ kind, name, jobId }: GrantKey): string {
  if (kind === Lost_Kind.CLAIM) return `job ${jobId} of queue "${name}"`;
  if (kind === Lost_Kind.BARRIER) return `barrier "${name}"`;
  if (kind === Lost_Kind.PARTITIONS) return `the share of partition group "${name}"`;
  return kind === Lost_Kind.ELECTION ? `the leadership of "${name}"` : `lock "${name}"`;
}

/** The losses of jobs at their time limit. */
export const timedOut: WeakSet<object> = new WeakSet();

/** Converts the server's report of a loss. */
export function lossError(lost: Lost): ConclaveError {
  const by = lost.actor ? ` by ${lost.actor}` : "";
  const why = `${lost.cause || "the session no longer holds it"}${by}${lost.reason ? `: ${lost.reason}` : ""}`;
  if (lost.kind === Lost_Kind.UNSPECIFIED) return createError("SESSION_LOST", `the session was lost (${why})`);
  if (lost.cause === "changed") return createError("PARTITIONS_CHANGED", `${describeGrant(lost)} has changed`);
  if (lost.cause === "time limit") return createError("TIME_LIMIT", `${describeGrant(lost)} was lost (${why})`);
  const broken = ["broken", "handed over", "canceled", "buried", "kicked"].includes(lost.cause);
  const loss = createError(broken ? "BROKEN" : "LOST", `${describeGrant(lost)} was lost (${why})`);
  if (lost.cause === "timed out") timedOut.add(loss);
  return loss;
}

/** A rebalance of partitions is routine. */
export function logLoss(log: Log, loss: ConclaveError): void {
  log[loss instanceof LostError ? "warn" : "debug"](loss.message);
}

/** Something that a session holds. */
export class Grant {
  readonly key: GrantKey;
  /** Aborts when the grant ends. */
  readonly lifetime = new Scope();
  /** Whether it has ended only in this process, so that the server keeps it until it expires. */
  expires = false;
  /** Whether a transaction has acked this claim. No successor can start, so its handler may continue. */
  acked = false;
  /** The transactions in flight that may ack it. */
  acking = 0;
  #reported: (() => void) | undefined;
  readonly #onEnd: () => void;

  constructor(key: GrantKey, onEnd: () => void) {
    this.key = key;
    this.#onEnd = onEnd;
  }

  /** Handles the server's report that it has ended. During an ack, the ack may be the cause. */
  report(lose: () => void): void {
    this.#reported = lose;
    if (!this.acking && !this.acked) lose();
  }

  endAck(acked: boolean): void {
    this.acked ||= acked;
    this.acking--;
    if (this.#reported) this.report(this.#reported);
  }

  end(reason: unknown, { expires = false } = {}): void {
    if (this.lifetime.aborted) return;
    this.expires = expires;
    this.#onEnd();
    this.lifetime.abort(reason);
  }
}

/** The open grants of a session. */
export class Grants {
  readonly #open = new Map<string, Grant>();
  /** Losses that may have overtaken the response with their grant. */
  readonly #early = new Map<string, ConclaveError>();

  get size(): number {
    return this.#open.size;
  }

  list(): Grant[] {
    return [...this.#open.values()];
  }

  find(key: GrantKey): Grant | undefined {
    return this.#open.get(idOf(key));
  }

  /** Records a grant. It has already ended if its loss was reported first. */
  add(key: GrantKey): Grant {
    const id = idOf(key);
    const grant = new Grant(key, () => this.#open.delete(id));
    this.#open.set(id, grant);
    const loss = this.#early.get(id);
    if (loss) grant.end(loss);
    return grant;
  }

  lose(key: GrantKey, loss: ConclaveError): void {
    const grant = this.find(key);
    if (grant) {
      grant.end(loss);
      return;
    }
    this.#early.set(idOf(key), loss);
    if (this.#early.size > maxEarlyLosses) this.#early.delete(this.#early.keys().next().value as string);
  }
}
