import type { MessageInitShape } from "@bufbuild/protobuf";
import { createError } from "./errors.js";
import type { GuardSchema } from "./gen/conclave/v1/types_pb.js";
import { cleanupFailed, isGone, occupy } from "./lease/acquire.js";
import { confirm } from "./lease/confirm.js";
import { describeGrant, type Grant, type GrantKey } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import { wasClosed } from "./lease/leases.js";
import { onAbort, settles } from "./util/abort.js";

/** Something that can fence a write: a lock's hold, an election's term or a job. */
export interface Fence {
  /** The fencing check for requests of the low-level API. */
  readonly guard: MessageInitShape<typeof GuardSchema>;
  /** Throws unless it is still held. */
  check(): void;
}

export interface TenureInit {
  lease: Lease;
  grant: Grant;
  line: string;
  /** Whether other holders may have the same token. */
  shared?: boolean;
  /** Sends the release. */
  release(): Promise<unknown>;
  /** Called once, when the session is no longer needed. */
  done?(): void;
}

/** What holds of locks and terms of elections have in common. */
export abstract class Tenure implements Fence, AsyncDisposable {
  /** The name of the lock or election. */
  readonly name: string;
  /** The fencing token. Every later holder has a higher one. */
  readonly token: bigint;
  readonly #init: TenureInit;
  #releasing = false;
  #released: Promise<void> | undefined;

  constructor(init: TenureInit) {
    const { lease, grant, line } = init;
    grant.lifetime.throwIfAborted();
    this.name = grant.key.name;
    this.token = grant.key.token;
    this.#init = init;
    lease.lines.set(line, "held");
    onAbort(grant.lifetime, () => {
      if (lease.lines.get(line) === "held") lease.lines.delete(line);
    });
  }

  abstract get guard(): Fence["guard"];

  /** The address of the namespace that issued the token: `name@id`, or `default`. */
  get namespace(): string {
    const address = this.#init.lease.rpc.namespace;
    return address.startsWith("default@") ? "default" : address;
  }

  /** @internal For the SQL fence. */
  get fencing(): { key: GrantKey; ttlMs: number; exclusive: boolean } {
    const { grant, lease, shared } = this.#init;
    return { key: grant.key, ttlMs: lease.ttlMs, exclusive: !shared };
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
    // A listener of the signal may call this again before the first call has stored its promise.
    if (this.#releasing) {
      await settles(
        Promise.resolve().then(() => this.#released),
        Infinity,
      );
      return;
    }
    this.#releasing = true;
    this.#released = this.#release(this.#init.release);
    await this.#released;
  }

  /** @internal Ends it for a transaction, and releases it unless `done` resolves to true. It never rejects. */
  async releaseUnless(done: Promise<boolean>): Promise<void> {
    if (this.#releasing) return;
    this.#releasing = true;
    this.#released = this.#release(async () => (await done) || this.#init.release());
    await settles(this.#released, Infinity);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #release(release: TenureInit["release"]): Promise<void> {
    const { lease, grant, line, done } = this.#init;
    const what = describeGrant(grant.key);
    try {
      this.check();
    } catch (loss) {
      lease.tainted = true;
      done?.();
      throw loss;
    }
    try {
      // The application stops first, because the next holder may start before the response arrives.
      grant.end(createError("RELEASED", `${what} was released`));
      const sent = release();
      if (!(await settles(occupy(lease, line, sent), lease.rpc.timeoutMs))) {
        sent.catch((error) => cleanupFailed(lease, line, error));
        const message = `releasing ${what} timed out; it is released when the cluster responds or the session ends`;
        throw createError("OUTCOME_UNKNOWN", message);
      }
      await sent;
    } catch (error) {
      lease.tainted = true;
      if (isGone(error)) throw createError("LOST", `${what} was lost before its release`, { cause: error });
      if (!wasClosed(error)) throw error; // closing the session releases it too
    } finally {
      done?.();
    }
  }
}
