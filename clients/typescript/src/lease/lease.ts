import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { type ConclaveError, createError, hasReason, messageOf } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import type { Limits, Rpc } from "../rpc/rpc.js";
import { Scope } from "../util/abort.js";
import { Deadline, type Stamp } from "./deadline.js";
import { Grants } from "./grants.js";
import { Keeper } from "./keeper.js";
import { watchLosses } from "./losses.js";

/** How long closing a session may take. Otherwise, its lease expires by itself. */
const revokeTimeoutMs = 3000;

/** The owner metadata of a session and its grants. */
export interface Card {
  identity: string;
  host: string;
  pid: bigint;
}

export interface Granted {
  id: bigint;
  clusterId: bigint;
  ttlMs: number;
  card: Card;
  /** When the first attempt of GrantLease was sent. */
  sent: Stamp;
}

/** A lease that is being renewed: the state behind a session. */
export class Lease {
  readonly rpc: Rpc;
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly ttlMs: number;
  readonly card: Card;
  readonly deadline: Deadline;
  readonly keeper: Keeper;
  readonly grants = new Grants();
  /**
   * The wait queues in use. A promise is the cleanup of an earlier request, and must settle before the
   * session joins that queue again.
   */
  readonly lines = new Map<string, "waiting" | "held" | Promise<void>>();
  /** Whether the loss stream is open. */
  listening = false;
  /** Whether the server may keep a grant or a wait that the client has given up. */
  tainted = false;
  /** Aborts when the session ends. */
  readonly lifetime = new Scope();
  #watching = false;
  #lost = false;
  #closed: Promise<void> | undefined;

  constructor(rpc: Rpc, granted: Granted) {
    this.rpc = rpc;
    this.id = granted.id;
    this.clusterId = granted.clusterId;
    this.ttlMs = granted.ttlMs;
    this.card = granted.card;
    this.deadline = new Deadline(granted.sent, granted.ttlMs, (ageMs) => {
      const message = `the session expired: no renewal was confirmed for ${Math.round(ageMs)} ms, with a TTL of ${this.ttlMs} ms; the cluster was unreachable or the event loop was blocked`;
      this.lose(createError("SESSION_EXPIRED", message));
    });
    this.keeper = new Keeper(this, granted.sent);
  }

  /** Reads the clock, and reports whether the session is still valid. */
  get alive(): boolean {
    this.deadline.poll();
    return !this.lifetime.aborted;
  }

  check(): void {
    if (!this.alive) throw this.lifetime.reason;
  }

  /** Opens the loss stream. It is not needed before the first grant. */
  watch(): void {
    if (this.#watching) return;
    this.#watching = true;
    void watchLosses(this);
  }

  /** Makes a call that ends with the session, and by default is retried until then. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    { signal, timeoutMs = Infinity }: Limits = {},
  ): Promise<MessageShape<O>> {
    using scope = signal && new Scope(signal, this.lifetime);
    try {
      return await this.rpc.call(method, request, { signal: scope ?? this.lifetime, timeoutMs, cleanup: true });
    } catch (error) {
      this.loseIfGone(error);
      this.check();
      throw error;
    }
  }

  loseIfGone(error: unknown): void {
    if (hasReason(error, "LEASE_NOT_FOUND", "NAMESPACE_NOT_FOUND", "SESSION_LOST")) {
      this.lose(createError("SESSION_LOST", `the server has ended the session: ${error.message}`, { cause: error }));
    }
  }

  lose(loss: ConclaveError): void {
    if (this.lifetime.aborted) return;
    this.#lost = true;
    this.#end(loss);
    this.rpc.log.warn(`session ${this.id}: ${loss.message}`);
  }

  /**
   * Ends the session for the application, and then revokes the lease. A lost lease is left to expire, because a
   * revocation would start no lock-delay. It never rejects.
   */
  close(reason: unknown = createError("SESSION_CLOSED", "the session is closed")): Promise<void> {
    if (this.alive) this.#end(reason);
    this.#closed ??= this.#lost ? Promise.resolve() : this.#revoke();
    return this.#closed;
  }

  async #revoke(): Promise<void> {
    try {
      const options = { timeoutMs: Math.min(revokeTimeoutMs, this.rpc.timeoutMs), cleanup: true };
      await this.rpc.call(LeaseService.method.revokeLease, { leaseId: this.id }, options);
    } catch (error) {
      if (hasReason(error, "LEASE_NOT_FOUND", "NAMESPACE_NOT_FOUND")) return;
      this.rpc.log.warn(`session ${this.id} was not revoked, and expires with its TTL: ${messageOf(error)}`);
    }
  }

  #end(reason: unknown): void {
    if (this.lifetime.aborted) return;
    this.deadline.stop();
    this.lifetime.abort(reason);
    for (const grant of this.grants.list()) grant.end(reason);
  }
}
