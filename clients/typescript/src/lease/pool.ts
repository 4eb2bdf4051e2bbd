import { createError, hasReason, share, UnavailableError } from "../errors.js";
import type { Limits, Rpc } from "../rpc/rpc.js";
import { onAbort, Scope, settles } from "../util/abort.js";
import { inBackground } from "../util/background.js";
import type { Lease } from "./lease.js";
import type { LeaseSettings } from "./settings.js";

/** How long an unused session is kept. */
const idleMs = 3000;

/** What a pool needs of the client's leases. */
export interface Opener {
  readonly rpc: Rpc;
  open(settings: LeaseSettings, limits: Limits): Promise<Lease>;
  discard(lease: Lease): Promise<void>;
}

/** One caller's use of a shared session, which keeps the session open. */
export class Use {
  readonly lease: Lease;
  /** Whether the session was open before the caller asked for it. */
  readonly reused: boolean;
  readonly #session: SharedSession;
  readonly #party: string | undefined;
  #ended = false;

  constructor(session: SharedSession, lease: Lease, party: string | undefined, reused: boolean) {
    this.lease = lease;
    this.reused = reused;
    this.#session = session;
    this.#party = party;
  }

  /** Whether revoking the session would affect no other caller. */
  get alone(): boolean {
    return this.#session.users === 1;
  }

  end(error?: unknown): void {
    if (this.#ended) return;
    this.#ended = true;
    if (hasReason(error, "NOT_OWNER")) this.#session.retired.abort(); // the session's user was deleted
    this.#session.remove(this.#party);
  }
}

/** A session that is open or being opened. */
class SharedSession {
  users = 0;
  lease: Lease | undefined;
  readonly opened: Promise<Lease>;
  /** Aborts when the session takes no more callers. */
  readonly retired = new Scope();
  readonly #leases: Opener;
  readonly #parties = new Set<string | undefined>();
  #idle: NodeJS.Timeout | undefined;

  constructor(leases: Opener, settings: LeaseSettings, timeoutMs: number) {
    this.#leases = leases;
    this.opened = leases.open(settings, { signal: this.retired, timeoutMs });
    this.opened.then(
      (lease) => {
        this.lease = lease;
        onAbort(lease.lifetime, () => this.retired.abort());
        if (this.users === 0) void leases.discard(lease);
      },
      (error) => this.retired.abort(share(error)),
    );
  }

  /** Reports whether it lacks the party, and its renewals are on time. */
  fits(party: string | undefined): boolean {
    const { lease } = this;
    return !this.#parties.has(party) && (!lease || (lease.alive && lease.deadline.leftMs > lease.ttlMs / 2));
  }

  add(party: string | undefined): void {
    if (party) this.#parties.add(party);
    if (this.users++ > 0) return;
    clearTimeout(this.#idle);
    this.lease?.deadline.keepAlive(true);
  }

  remove(party: string | undefined): void {
    this.#parties.delete(party);
    if (--this.users > 0) return;
    if (this.lease?.alive && !this.retired.aborted) {
      this.lease.deadline.keepAlive(false);
      this.#idle = inBackground(() => setTimeout(() => this.#close(), idleMs).unref());
    } else {
      this.#close();
    }
  }

  #close(): void {
    this.retired.abort();
    if (this.lease) void this.#leases.discard(this.lease);
  }
}

/** Sessions that callers share, so that each costs no lease, stream and renewals of its own. */
export class Pool {
  readonly #leases: Opener;
  /** By their settings, oldest first. */
  readonly #sessions = new Map<string, Set<SharedSession>>();

  constructor(leases: Opener) {
    this.#leases = leases;
  }

  /**
   * Calls `run` with a use of a session. After a success, its result must end that use. The limits apply to opening a
   * session. The server knows a barrier's `party` or an instance by its session, so no session has one twice.
   */
  async use<T>(
    settings: LeaseSettings,
    party: string | undefined,
    limits: Limits,
    run: (use: Use) => Promise<T>,
  ): Promise<T> {
    const { rpc } = this.#leases;
    const began = performance.now();
    for (;;) {
      const use = await this.#take(settings, party, limits);
      try {
        return await run(use);
      } catch (error) {
        use.end(error);
        // An earlier revocation is reported by the response or by the loss stream, whichever is first.
        const ended = hasReason(error, "NOT_OWNER") || (hasReason(error, "SESSION_LOST") && !use.lease.alive);
        if (!use.reused || !ended || performance.now() - began > rpc.attemptTimeoutMs) throw error;
        rpc.log.debug(`shared session ${use.lease.id} has ended; using another`);
      }
    }
  }

  async #take(settings: LeaseSettings, party: string | undefined, limits: Limits): Promise<Use> {
    const { signal, timeoutMs = this.#leases.rpc.timeoutMs } = limits;
    const deadline = performance.now() + timeoutMs;
    for (let leftMs = timeoutMs; ; ) {
      signal?.throwIfAborted();
      const found = this.#find(settings, party);
      const session = found ?? this.#open(settings, leftMs);
      session.add(party);
      if (session.lease) return new Use(session, session.lease, party, true);
      try {
        // The caller that opens it gets the reason for a timeout.
        if (await settles(session.opened, found ? leftMs : Infinity, { signal })) {
          return new Use(session, await session.opened, party, false);
        }
        signal?.throwIfAborted();
        throw createError("UNAVAILABLE", "no session could be opened in time; check that the cluster is reachable");
      } catch (error) {
        session.remove(party);
        leftMs = deadline - performance.now();
        // Another caller may have had less time.
        if (!found || !(error instanceof UnavailableError) || !session.retired.aborted || leftMs < 100) throw error;
      }
    }
  }

  #find(settings: LeaseSettings, party: string | undefined): SharedSession | undefined {
    for (const session of this.#sessions.get(keyOf(settings)) ?? []) if (session.fits(party)) return session;
    return undefined;
  }

  #open(settings: LeaseSettings, timeoutMs: number): SharedSession {
    const key = keyOf(settings);
    const session = new SharedSession(this.#leases, settings, timeoutMs);
    const sessions = this.#sessions.get(key) ?? new Set();
    this.#sessions.set(key, sessions.add(session));
    onAbort(session.retired, () => sessions.delete(session) && sessions.size === 0 && this.#sessions.delete(key));
    return session;
  }
}

function keyOf({ ttlMs, releaseOnDisconnectMs }: LeaseSettings): string {
  return `${ttlMs}/${releaseOnDisconnectMs}`;
}
