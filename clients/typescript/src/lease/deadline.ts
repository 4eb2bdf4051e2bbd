/** A point in time on two clocks, because the monotonic one may stop while the machine is suspended. */
export class Stamp {
  readonly #monotonic = performance.now();
  readonly #wall = Date.now();

  get ageMs(): number {
    return Math.max(performance.now() - this.#monotonic, Date.now() - this.#wall);
  }
}

/** Returns how much earlier than the server the client gives up a lease or a claim. */
function marginMs(ttlMs: number): number {
  return Math.min(ttlMs / 10, Math.max(1000, ttlMs / 100 + 100));
}

/** Returns the part of the margin that remains if the rates of the clocks differ by 1 %. */
export function slackMs(ttlMs: number): number {
  return marginMs(ttlMs) - ttlMs / 100;
}

/** Timers do not count a suspension, so the clock is read at least this often. */
const tickMs = 1000;

/** The deadlines of all clients, which share the event loop. */
const running = new Set<Deadline>();

/** Signals all expiries that are due. */
export function pollDeadlines(): void {
  for (const deadline of running) deadline.poll();
}

/** The hold-until time of a lease or a claim. Its timer keeps the process alive. */
export class Deadline {
  readonly #validMs: number;
  readonly #ttlMs: number;
  readonly #onExpiry: (ageMs: number) => void;
  #since: Stamp;
  /** The grace period, while both presence streams are broken. */
  #grace: { ms: number; began: Stamp } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #keepAlive = true;
  #ended = false;

  /** `since` is the send time of the request that was acknowledged. */
  constructor(since: Stamp, ttlMs: number, onExpiry: (ageMs: number) => void) {
    this.#since = since;
    this.#validMs = ttlMs - marginMs(ttlMs);
    this.#ttlMs = ttlMs;
    this.#onExpiry = onExpiry;
  }

  /** Starts the timer. Until then, only `poll` signals the expiry. */
  start(): void {
    if (this.#ended) return;
    running.add(this);
    this.#schedule();
  }

  get leftMs(): number {
    return Math.min(this.#validMs - this.#since.ageMs, this.#graceLeftMs(3 / 4));
  }

  /** The time until the application's code must have ended, because the server may soon start a successor. */
  get stopInMs(): number {
    return Math.min(this.#validMs + slackMs(this.#ttlMs) / 2 - this.#since.ageMs, this.#graceLeftMs(7 / 8));
  }

  /** The slack of the TTL or of the grace period, whichever ends first. Half of it follows the time to stop. */
  get slackMs(): number {
    const ofTtl = slackMs(this.#ttlMs);
    if (!this.#grace) return ofTtl;
    const successorInMs = Math.min(this.#validMs + ofTtl - this.#since.ageMs, this.#graceLeftMs(1));
    return 2 * (successorInMs - this.stopInMs);
  }

  /** The time until the whole TTL has passed. */
  get expiresInMs(): number {
    return this.#ttlMs - this.#since.ageMs;
  }

  /** Begins a grace period now, or ends it. After an expiry, it only affects the time to stop. */
  setGrace(ms: number | undefined): void {
    this.#grace = ms === undefined ? undefined : { ms, began: new Stamp() };
    clearTimeout(this.#timer);
    if (!this.#ended) this.#schedule();
  }

  /** Reads the clock, and signals the expiry if it is due. The timer is late after a blocked event loop. */
  poll(): void {
    if (this.#ended || this.leftMs > 0) return;
    this.stop();
    this.#onExpiry(this.#since.ageMs);
  }

  /** Counts from a later request. An expiry is final. */
  extend(since: Stamp): void {
    this.poll();
    if (since.ageMs < this.#since.ageMs) this.#since = since;
  }

  keepAlive(keep: boolean): void {
    this.#keepAlive = keep;
    if (keep) this.#timer?.ref();
    else this.#timer?.unref();
  }

  stop(): void {
    this.#ended = true;
    running.delete(this);
    clearTimeout(this.#timer);
  }

  #graceLeftMs(part: number): number {
    return this.#grace ? this.#grace.ms * part - this.#grace.began.ageMs : Infinity;
  }

  #schedule(): void {
    const tick = (): void => {
      this.poll();
      if (!this.#ended) this.#schedule();
    };
    this.#timer = setTimeout(tick, Math.max(1, Math.min(this.leftMs, tickMs)));
    this.keepAlive(this.#keepAlive);
  }
}
