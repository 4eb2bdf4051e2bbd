import { createError, hasReason, share, UnavailableError } from "../errors.js";
import type { Limits, Rpc } from "../rpc/rpc.js";
import { onAbort, Scope, settles } from "../util/abort.js";
import { inBackground } from "../util/background.js";
import { maxChecked } from "./confirm.js";
import type { Lease } from "./lease.js";
import type { LeaseSettings } from "./settings.js";

/** How long an unused session is kept. */
const idleMs = 3000;

/** What seats need of the client's leases. */
export interface Opener {
  readonly rpc: Rpc;
  open(settings: LeaseSettings, limits: Limits): Promise<Lease>;
  discard(lease: Lease): Promise<void>;
}

/** What a caller needs a session for. */
export interface Use {
  /** The lock, election or instance. A session is one holder, so it uses a name for one caller at a time. */
  name: string;
  /** Further names, for several locks at once. */
  others?: string[];
  /** Requests for shared holds can use a name together. */
  shared?: boolean;
  /** The entry of `Lease.lines`, if it is not the name. */
  line?: string;
}

/** One caller's part of a shared session. */
export class Seat {
  readonly lease: Lease;
  /** Whether the session was open before the caller asked for it. */
  readonly reused: boolean;
  readonly #session: SharedSession;
  readonly #use: Use;
  #left: Promise<void> | undefined;

  constructor(session: SharedSession, lease: Lease, use: Use, reused: boolean) {
    this.lease = lease;
    this.reused = reused;
    this.#session = session;
    this.#use = use;
  }

  /** Whether revoking the session would affect no other caller. */
  get alone(): boolean {
    return this.#session.users === 1;
  }

  /**
   * Frees the name once its release or cancellation has ended, because a new request would find the old grant, and
   * a late cancellation would remove it. A tainted session is revoked when its last caller leaves. It never rejects.
   */
  leave(): Promise<void> {
    this.#left ??= this.#leave();
    return this.#left;
  }

  async #leave(): Promise<void> {
    const cleanup = this.lease.lines.get(this.#use.line ?? this.#use.name);
    if (cleanup && this.alone) this.lease.tainted = true;
    else if (cleanup) await cleanup;
    await this.#session.remove(this.#use);
  }
}

/** A session that is open or being opened, with the names that it uses. */
class SharedSession {
  users = 0;
  lease: Lease | undefined;
  readonly opened: Promise<Lease>;
  /** Aborts when the session takes no more callers. */
  readonly retired = new Scope();
  readonly #leases: Opener;
  /** The number of shared uses of each name; 0 for one that is exclusive. */
  readonly #names = new Map<string, number>();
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

  /** Reports whether it has room for a use, and its renewals are on time. */
  fits({ name, shared, others: more }: Use): boolean {
    if (more?.some((each) => this.#names.has(each))) return false;
    const others = this.#names.get(name);
    if (this.users >= maxChecked || others === 0 || (others && !shared)) return false;
    const { lease } = this;
    return !lease || (!lease.tainted && lease.alive && lease.deadline.leftMs > lease.ttlMs / 2);
  }

  add({ name, shared, others = [] }: Use): void {
    for (const each of others) this.#names.set(each, 0);
    this.#names.set(name, shared ? (this.#names.get(name) ?? 0) + 1 : 0);
    if (this.users++ > 0) return;
    clearTimeout(this.#idle);
    this.lease?.deadline.keepAlive(true);
  }

  /** It returns the session's revocation, if that follows. */
  remove({ name, others: more = [] }: Use): Promise<void> | undefined {
    for (const each of more) this.#names.delete(each);
    const others = (this.#names.get(name) ?? 0) - 1;
    if (others > 0) this.#names.set(name, others);
    else this.#names.delete(name);
    if (--this.users > 0) return undefined;
    const { lease } = this;
    if (!lease?.alive || lease.tainted || lease.grants.size + lease.lines.size > 0) return this.#close();
    lease.deadline.keepAlive(false);
    this.#idle = inBackground(() => setTimeout(() => this.#close(), idleMs).unref());
    return undefined;
  }

  #close(): Promise<void> | undefined {
    this.retired.abort();
    return this.lease && this.#leases.discard(this.lease);
  }
}

/** Sessions that callers share, so that each costs no lease, stream and renewals of its own. */
export class Seats {
  readonly #leases: Opener;
  /** By their settings, oldest first. */
  readonly #sessions = new Map<string, Set<SharedSession>>();

  constructor(leases: Opener) {
    this.#leases = leases;
  }

  /**
   * Calls `run` with a seat. After a success, its result must leave the seat when it ends. The limits apply to opening
   * a session.
   */
  async use<T>(settings: LeaseSettings, use: Use, limits: Limits, run: (seat: Seat) => Promise<T>): Promise<T> {
    const { rpc } = this.#leases;
    const began = performance.now();
    for (;;) {
      const seat = await this.#take(settings, use, limits);
      try {
        return await run(seat);
      } catch (error) {
        seat.lease.tainted ||= hasReason(error, "NOT_OWNER");
        void seat.leave();
        // An earlier revocation is reported by the response or by the loss stream, whichever is first.
        // NOT_OWNER means that the session's user was deleted.
        const ended = hasReason(error, "SESSION_LOST", "NOT_OWNER") && (seat.lease.tainted || !seat.lease.alive);
        if (!seat.reused || !ended || performance.now() - began > rpc.attemptTimeoutMs) throw error;
        rpc.log.debug(`shared session ${seat.lease.id} has ended; using another`);
      }
    }
  }

  async #take(settings: LeaseSettings, use: Use, limits: Limits): Promise<Seat> {
    const { signal, timeoutMs = this.#leases.rpc.timeoutMs } = limits;
    const deadline = performance.now() + timeoutMs;
    for (let leftMs = timeoutMs; ; ) {
      signal?.throwIfAborted();
      const found = this.#find(settings, use);
      const session = found ?? this.#open(settings, leftMs);
      session.add(use);
      if (session.lease) return new Seat(session, session.lease, use, true);
      try {
        // The caller that opens it gets the reason for a timeout.
        if (await settles(session.opened, found ? leftMs : Infinity, { signal })) {
          return new Seat(session, await session.opened, use, false);
        }
        signal?.throwIfAborted();
        throw createError("UNAVAILABLE", "no session could be opened in time; check that the cluster is reachable");
      } catch (error) {
        void session.remove(use);
        leftMs = deadline - performance.now();
        // Another caller may have had less time.
        if (!found || !(error instanceof UnavailableError) || !session.retired.aborted || leftMs < 100) throw error;
      }
    }
  }

  #find(settings: LeaseSettings, use: Use): SharedSession | undefined {
    for (const session of this.#sessions.get(keyOf(settings)) ?? []) if (session.fits(use)) return session;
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
