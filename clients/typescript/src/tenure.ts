import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  afterStart,
  ConclaveError,
  createError,
  LostAfterBlockError,
  LostError,
  messageOf,
  named,
  released,
} from "./errors.js";
import { LeaseService } from "./gen/conclave/v1/lease_pb.js";
import type { GuardSchema } from "./gen/conclave/v1/types_pb.js";
import { holdBack, isGone, notUpgraded, releaseFailed } from "./lease/acquire.js";
import { Block, type Ending } from "./lease/block.js";
import { confirm } from "./lease/confirm.js";
import { continueInside } from "./lease/enclosing.js";
import { describeGrant, type Grant, type GrantKey } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import { wasClosed } from "./lease/leases.js";
import type { Use } from "./lease/pool.js";
import type { ObservedKind } from "./observer.js";
import { checkOptions, knownOptions } from "./options.js";
import type { CallOptions } from "./rpc/rpc.js";
import type { Observed } from "./telemetry.js";
import { causedBy, onAbort, Scope, settles } from "./util/abort.js";

/** Something that can fence a write: a lock's hold, an election's term or a job. */
export interface Fence {
  /** The fencing check for requests of the low-level API. */
  readonly guard: MessageInitShape<typeof GuardSchema>;
  /** Throws unless it is still held. */
  check(): void;
  /** @internal Replaces `check` before a write, if that also throws while it is still held. */
  checkHeld?(): void;
}

/** @internal What the SQL fence needs for one row. */
export interface SqlHolder extends Pick<Possession, "name" | "namespace" | "token" | "fencing" | "check" | "verify"> {
  /** The kind of the row, unless it is that of a hold or a term. */
  readonly row?: "group" | "partition";
}

export interface TenureInit {
  lease: Lease;
  grant: Grant;
  /** Whether the session is the holder, rather than the request. */
  bySession?: boolean;
  kind: ObservedKind;
  /** Whether other holders may have the same token. */
  shared?: boolean;
  /** Sends the release. */
  release(): Promise<unknown>;
  /** Keeps a shared session open. */
  use?: Use;
}

/** Why a release has failed. It is `early` if the grant had ended before. */
interface Unreleased {
  error: unknown;
  early: boolean;
}

/** What holds of locks, terms of elections and rounds of barriers have in common. */
export abstract class Possession implements AsyncDisposable {
  /** The name of the lock, election or barrier. */
  readonly name: string;
  /** The fencing token. Every later holder has a higher one. */
  readonly token: bigint;
  readonly #init: TenureInit;
  #releasing = false;
  #released: Promise<Unreleased | undefined> | undefined;
  #block: Block | undefined;
  #observed: Observed | undefined;
  /** The error of its block. */
  #failure: { error: unknown } | undefined;

  constructor(init: TenureInit) {
    const { lease, grant } = init;
    if (grant.lifetime.aborted) void releaseLost(init);
    grant.lifetime.throwIfAborted();
    this.name = grant.key.name;
    this.token = grant.key.token;
    this.#init = init;
    onAbort(grant.lifetime, () => {
      if (!this.#block?.entered && !this.#releasing) this.#releaseIfDelayed();
      const { reason } = grant.lifetime;
      if (reason instanceof LostError) this.#observeLoss(reason);
      // The observer must not delay the signal.
      if (this.#observed && !this.#block?.entered && !this.#releasing)
        lease.rpc.log.defer(() => this.#observeEnd(reason));
    });
    const { name, token } = this;
    if (init.kind === "term") this.#observed = lease.rpc.telemetry?.start({ type: "conclave.term", name, token });
    if (lease.rpc.watchdog) this.#block = new Block(lease, grant, this);
  }

  /** The address of the namespace that issued the token: `name@id`, or `default`. */
  get namespace(): string {
    const address = this.#init.lease.rpc.namespace;
    return address.startsWith("default@") ? "default" : address;
  }

  /** @internal For the SQL fence. */
  get fencing(): { key: GrantKey; ttlMs: number; exclusive: boolean; log: Lease["rpc"]["log"] } {
    const { grant, lease, shared } = this.#init;
    return { key: grant.key, ttlMs: lease.ttlMs, exclusive: !shared, log: lease.rpc.log };
  }

  /** @internal Rejects unless a linearizable read shows that the grant is current. */
  async verify(): Promise<void> {
    this.check();
    await confirm(this.#init.lease, [this.#init.grant]);
    this.check();
  }

  /** Aborts when it is lost or released. After a blocked event loop this is late, while `held` is not. */
  get signal(): AbortSignal {
    return this.#init.grant.lifetime.signal;
  }

  /** Reads the clock, and reports whether it is still held. */
  get held(): boolean {
    return this.#init.lease.alive && !this.#init.grant.lifetime.aborted;
  }

  /** Throws a `LostError` if it was lost, and another `ConclaveError` if it was released. */
  check(): void {
    if (!this.held) throw this.#init.grant.lifetime.reason;
  }

  /** Releases it. The first call rejects with a `LostError` if it was lost before; later calls do nothing. */
  async release(): Promise<void> {
    const unreleased = await this.#releaseOnce(this.#init.release);
    if (unreleased) throw unreleased.error;
  }

  /** @internal Ends it for a transaction, and releases it unless `done` resolves to true. It never rejects. */
  async releaseUnless(done: Promise<boolean>): Promise<void> {
    if (!this.#releasing) await this.#releaseOnce(async () => (await done) || this.#init.release());
  }

  /** `await using` reads this when its block begins, and calls the result when the block has ended. */
  get [Symbol.asyncDispose](): () => Promise<void> {
    if (#init in this && this.held) continueInside(this.#enter());
    return dispose;
  }

  /** @internal Runs the application's code, unless the grant has ended. The caller must then call `exit`. */
  run<T>(code: () => T | PromiseLike<T>): Promise<Ending<T>> | undefined {
    if (!this.held) return undefined;
    const ending = this.#enter().run(code, this.#observed);
    if (!this.#observed) return ending;
    return ending.then((ended) => {
      const stopped = this.#init.kind === "term" && ended.type === "threw" && causedBy(ended.error, this.signal);
      if (ended.type !== "returned" && !stopped) this.#failure = ended;
      return ended;
    });
  }

  /** @internal Releases it after its block, and logs a failure. It returns the reason if the grant had ended early. */
  async exit(): Promise<unknown> {
    const unreleased = await this.#releaseOnce(this.#init.release);
    if (!unreleased || unreleased.early) return unreleased?.error;
    const { lease, grant } = this.#init;
    lease.rpc.log.warn(`releasing ${describeGrant(grant.key)} failed: ${messageOf(unreleased.error)}`);
    return undefined;
  }

  /** @internal Returns the error for a block that has returned after its grant had ended. */
  afterReturn(early: unknown, result: unknown): unknown {
    const { lease, grant } = this.#init;
    if (early instanceof LostError) {
      const { reason, message, cause, info } = early;
      return new LostAfterBlockError(reason, `the block ran to its end, but ${message}`, { cause, info, result });
    }
    if (!wasClosed(early) || !lease.lost) return afterStart(early);
    const message = `the block ran to its end, but ${describeGrant(grant.key)} had expired: ${early.message}`;
    return new LostAfterBlockError(early.reason, message, { result });
  }

  #enter(): Block {
    this.#block ??= new Block(this.#init.lease, this.#init.grant, this);
    this.#block.entered = true;
    const { lease, kind } = this.#init;
    this.#observed ??= lease.rpc.telemetry?.start({ type: "conclave.block", name: this.name, kind, token: this.token });
    return this.#block;
  }

  #observeLoss(loss: LostError): void {
    const { lease, kind } = this.#init;
    lease.rpc.telemetry?.lost({ type: "conclave.block.lost", name: this.name, kind }, loss);
  }

  /** `early` is the reason if the grant had ended before its release. */
  #observeEnd(early: unknown): void {
    if (early instanceof LostError) this.#observed?.end("lost", early);
    else this.#observed?.end(this.#failure ? "failed" : "ok", this.#failure?.error);
  }

  /** Only the first call has a result. It never rejects. */
  async #releaseOnce(release: TenureInit["release"]): Promise<Unreleased | undefined> {
    if (this.#releasing) {
      // A listener of the signal may call this before the first call has stored its promise.
      await Promise.resolve().then(() => this.#released);
      return undefined;
    }
    this.#releasing = true;
    this.#block?.end();
    this.#released = this.held ? this.#release(release).finally(() => this.#init.use?.end()) : this.#releaseEnded();
    const unreleased = await this.#released;
    this.#observeEnd(unreleased?.early && unreleased.error);
    return unreleased;
  }

  async #release(release: TenureInit["release"]): Promise<Unreleased | undefined> {
    const { lease, grant, bySession } = this.#init;
    const what = describeGrant(grant.key);
    try {
      // The application stops first, because the next holder may start before the response arrives.
      grant.end(released(`${what} was released`));
      const sent = release();
      sent.catch((error) => releaseFailed(lease, what, error));
      if (bySession) holdBack(lease, what, sent);
      if (!(await settles(sent, lease.rpc.timeoutMs))) {
        const message = `releasing ${what} timed out; it is released when the cluster responds or the session ends`;
        throw createError("OUTCOME_UNKNOWN", message);
      }
      await sent;
      return undefined;
    } catch (error) {
      if (wasClosed(error)) return undefined; // closing the session releases it too
      if (!isGone(error))
        return { error: error instanceof ConclaveError ? named(what, error) : error, early: lease.displaced };
      const loss = createError("LOST", `${what} was lost before its release`, { cause: error });
      this.#observeLoss(loss);
      return { error: loss, early: true };
    }
  }

  async #releaseEnded(): Promise<Unreleased> {
    const { lease, grant } = this.#init;
    void releaseLost(this.#init).then(() => this.#init.use?.end());
    if (this.#block?.entered) this.#releaseIfDelayed();
    if (lease.blocks.size === 0) await lease.disposed; // the program may exit next
    return { error: grant.lifetime.reason, early: true };
  }

  /** Releases a grant of a closed session whose revocation waits for other blocks. */
  #releaseIfDelayed(): void {
    const { lease, grant, release } = this.#init;
    if (!wasClosed(grant.lifetime.reason) || lease.blocks.size === 0 || !lease.valid) return;
    release().catch((error) =>
      lease.rpc.log.debug(`${describeGrant(grant.key)} ends with its closed session: ${messageOf(error)}`),
    );
  }
}

/** What can have a time limit: the holds of one or several locks, or a term. */
export abstract class Limited extends Possession {
  readonly #lease: Lease;
  readonly #lifetime: Grant["lifetime"];
  readonly #keys: GrantKey[];

  constructor(init: TenureInit, names: readonly string[] = [init.grant.key.name]) {
    super(init);
    this.#lease = init.lease;
    this.#lifetime = init.grant.lifetime;
    this.#keys = names.map((name) => ({ ...init.grant.key, name }));
  }

  /**
   * Restarts its `timeLimitMs`, if it has one. It rejects with a `LostError` if it was lost. Without a `timeoutMs`, it
   * retries for as long as the grant lasts.
   */
  async extend(options: CallOptions = {}): Promise<void> {
    checkOptions("extend", options, knownOptions.call);
    this.check();
    using signal = new Scope(options.signal, this.#lifetime);
    const { timeoutMs } = options;
    try {
      await this.#lease.call(LeaseService.method.extendTimeLimit, { grants: this.#keys }, { signal, timeoutMs });
    } catch (error) {
      this.check();
      if (isGone(error)) await this.verify(); // it rejects with the cause of the loss
      throw error;
    }
  }
}

/** Releases a new grant and rejects if it lacks the time limit of its request. A node of 0.7.0 drops that field. */
export async function checkLimit<T extends Limited>(
  granted: T,
  { timeLimitMs }: { timeLimitMs?: number },
  { timeLimit }: { timeLimit?: unknown },
): Promise<T> {
  if (!timeLimitMs || timeLimit) return granted;
  await granted.exit();
  throw notUpgraded("time limits");
}

/** A hold of one lock, or a term. */
export abstract class Tenure extends Limited implements Fence {
  abstract get guard(): Fence["guard"];
}

/** Lets the successor of a broken grant start. Without this call, it does so after a TTL. */
async function releaseLost({ lease, grant, release }: TenureInit): Promise<void> {
  if (lease.alive)
    await release().catch((error) => lease.rpc.log.debug(`${describeGrant(grant.key)} has ended: ${messageOf(error)}`));
}

async function dispose(this: Possession): Promise<void> {
  const early = await this.exit();
  if (early) throw this.afterReturn(early, undefined);
}
