import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { type ConclaveError, createError, hasReason, LostError, messageOf, named } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import type { Limits, Rpc } from "../rpc/rpc.js";
import { Scope, settles } from "../util/abort.js";
import { inBackground } from "../util/background.js";
import { abandon } from "./abandon.js";
import type { Block } from "./block.js";
import { Deadline, type Stamp } from "./deadline.js";
import { describeGrant, type Grant, Grants } from "./grants.js";
import { Keeper } from "./keeper.js";
import { watchLosses } from "./losses.js";
import { Presence } from "./presence.js";
import type { LeaseSettings } from "./settings.js";

/** How long closing a session may take. Otherwise, its lease expires by itself. */
const revokeTimeoutMs = 3000;

/** The owner metadata of a session and its grants. */
export interface Card {
  identity: string;
  host: string;
  pid: bigint;
}

export interface Granted extends LeaseSettings {
  id: bigint;
  clusterId: bigint;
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
  /** It exists with `releaseOnDisconnectMs`. */
  readonly presence: Presence | undefined;
  readonly grants = new Grants();
  /** The application's code that runs under its grants. */
  readonly blocks = new Set<Block>();
  /** The open releases and cancellations of what the session itself holds or awaits, by their subject. */
  readonly endings = new Map<string, Promise<void>>();
  /** Whether the loss stream is open. */
  listening = false;
  /** Aborts when the session ends for the application, and its renewals stop. */
  readonly lifetime = new Scope();
  /** Aborts when the lease is lost or is being revoked. After a close, open blocks delay that. */
  readonly validity = new Scope();
  /** Whether the server has ended the session, rather than this client. */
  displaced = false;
  /** Whether the lease is left to expire. */
  lost = false;
  /** Set by `close`. It resolves when the lease has been revoked, or is left to expire. */
  disposed: Promise<void> | undefined;
  #watching = false;
  #closed: Promise<void> | undefined;

  constructor(rpc: Rpc, granted: Granted) {
    this.rpc = rpc;
    this.id = granted.id;
    this.clusterId = granted.clusterId;
    this.ttlMs = granted.ttlMs;
    this.card = granted.card;
    this.deadline = new Deadline(granted.sent, granted.ttlMs, (ageMs) => {
      const message = `the session expired: no renewal was confirmed for ${Math.round(ageMs)} ms, with a TTL of ${this.ttlMs} ms; the cluster was unreachable or the event loop was blocked`;
      this.lose(this.#disconnect() ?? createError("SESSION_EXPIRED", message), { expires: true });
    });
    this.deadline.start();
    this.keeper = new Keeper(this, granted.sent);
    this.presence = granted.releaseOnDisconnectMs ? new Presence(this, granted.releaseOnDisconnectMs) : undefined;
  }

  /** Reads the clock, and reports whether the session is still valid. */
  get alive(): boolean {
    this.deadline.poll();
    return !this.lifetime.aborted;
  }

  /** Reads the clock, and reports whether the lease can still be used for cleanup. */
  get valid(): boolean {
    this.deadline.poll();
    return !this.lost && !this.validity.aborted;
  }

  check(): void {
    if (!this.alive) throw this.lifetime.reason;
  }

  /** Opens the loss stream. It is not needed before the first grant, or beside presence streams. */
  watch(): void {
    if (this.#watching || this.presence) return;
    this.#watching = true;
    void inBackground(() => watchLosses(this));
  }

  /** Makes a call that ends with the lease, and by default is retried until then. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    { signal, timeoutMs = Infinity }: Limits = {},
  ): Promise<MessageShape<O>> {
    using scope = signal && new Scope(signal, this.validity);
    try {
      return await this.rpc.call(method, request, { signal: scope ?? this.validity, timeoutMs, cleanup: true });
    } catch (error) {
      this.loseIfGone(error);
      throw this.valid ? error : this.lifetime.reason;
    }
  }

  loseIfGone(error: unknown): void {
    if (hasReason(error, "LEASE_NOT_FOUND", "NAMESPACE_NOT_FOUND", "SESSION_LOST")) {
      const message = `the server has ended the session: ${error.message}`;
      this.lose(this.#disconnect() ?? createError("SESSION_LOST", message, { cause: error }));
    }
  }

  /** Ends the session without a revocation. With `expires`, the server still has the lease. */
  lose(loss: ConclaveError, { expires = false } = {}): void {
    if (this.lost || this.validity.aborted) return;
    const closed = this.lifetime.aborted;
    this.lost = true;
    this.displaced = !expires;
    this.#end(loss);
    this.#invalidate(loss);
    void this.presence?.linger();
    const problem = closed ? "it is closed, but was not revoked, because code still runs under it" : loss.message;
    this.rpc.log.warn(`session ${this.id}: ${problem}`);
    if (!closed) this.rpc.telemetry?.lost({ type: "conclave.session.lost", name: "" }, loss);
  }

  /**
   * Ends the session for the application, and revokes the lease when its last block has ended. It waits only briefly
   * for them. A lost lease is abandoned instead, because a revocation would start no lock-delay. It never rejects.
   */
  close(reason: unknown = createError("SESSION_CLOSED", "the session is closed")): Promise<void> {
    for (const block of this.blocks) if (!block.entered) block.end();
    this.deadline.keepAlive(false);
    if (this.alive) this.#end(reason);
    this.disposed ??= this.#dispose();
    this.#closed ??= Promise.all([...this.blocks].map((block) => block.stops())).then(() =>
      this.blocks.size === 0 ? this.disposed : undefined,
    );
    return this.#closed;
  }

  /** Ends a grant of a session that has ended. */
  endWithSession(grant: Grant): void {
    const { reason } = this.lifetime;
    const own = reason instanceof LostError ? named(describeGrant(grant.key), reason) : reason;
    grant.end(own, { expires: !this.displaced });
  }

  /** Resolves when the blocks that are open now have ended. */
  blocksEnded(): Promise<unknown> {
    return Promise.all([...this.blocks].map((block) => block.ended));
  }

  async #dispose(): Promise<void> {
    if (this.blocks.size > 0) await settles(this.blocksEnded(), Infinity, { signal: this.validity });
    if (!this.valid) return this.#abandon();
    this.#invalidate(this.lifetime.reason);
    await this.#revoke();
    this.presence?.close(); // any earlier, the session could expire, which starts its lock-delays
  }

  /** Gives up the grants of a closed session that cannot be revoked, in the background and after its last block. */
  #abandon(): void {
    if (!this.displaced) void inBackground(() => this.blocksEnded().then(() => abandon(this.rpc, this.id)));
  }

  #disconnect(): ConclaveError | undefined {
    return this.presence?.disconnected ? this.presence.expiry() : undefined;
  }

  async #revoke(): Promise<void> {
    try {
      const options = { timeoutMs: Math.min(revokeTimeoutMs, this.rpc.timeoutMs), cleanup: true };
      await this.rpc.call(LeaseService.method.revokeLease, { leaseId: this.id }, options);
    } catch (error) {
      if (hasReason(error, "LEASE_NOT_FOUND", "NAMESPACE_NOT_FOUND")) return;
      this.rpc.log.warn(`session ${this.id} was not revoked, and is left to expire: ${messageOf(error)}`);
      this.#abandon();
    }
  }

  #invalidate(reason: unknown): void {
    this.deadline.stop();
    this.validity.abort(reason);
  }

  #end(reason: unknown): void {
    if (this.lifetime.aborted) return;
    this.lifetime.abort(reason);
    for (const grant of this.grants.list()) this.endWithSession(grant);
  }
}
