// See "Claiming ahead" in docs/contributing/client-protocol.md.

import type { Claim } from "./claim.js";
import type { Stamp } from "./lease/deadline.js";

const maxJobs = 1000;
const maxBytes = 1 << 20;
/** A slower commit is an outage, which says nothing about the next one. */
const maxTripMs = 40;
/** After this time in a worker, a job is better off with another. */
const maxWaitMs = 200;
/** How long after the latest claim a waiting job may start. A more urgent one may have been enqueued since. */
const maxClaimAgeMs = 40;

function average(before: number | undefined, sample: number): number {
  return before === undefined ? sample : before + (sample - before) / 8;
}

/** The jobs that a worker has claimed before it has a slot for them, and how many it wants. */
export class Ahead {
  /** The number of jobs that open requests ask for. */
  requested = 0;
  /** How often the worker has learned that it must not claim ahead. A response to an earlier request is outdated. */
  denials = 0;
  readonly #concurrency: number;
  readonly #giveBack: (claims: Claim[], reason: string) => void;
  /** By priority, and then by arrival. */
  readonly #waiting: Claim[] = [];
  /** The number of waiting jobs from each response, oldest first. */
  readonly #arrivals = new Map<Stamp, number>();
  #bytes = 0;
  #allowed = false;
  /** When the response to the latest claim arrived, as a time of `performance.now`. */
  #claimed = 0;
  /** The event loop's idle time until then. */
  #idleMs = 0;
  #tookMs: number | undefined;
  #tripMs: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(concurrency: number, giveBack: (claims: Claim[], reason: string) => void) {
    this.#concurrency = concurrency;
    this.#giveBack = giveBack;
  }

  /** The number of waiting jobs. */
  get size(): number {
    return this.#waiting.length;
  }

  /** Returns how many jobs a request with some acks asks for. `extra` counts the other claims without a slot. */
  toAsk(acks: number, extra: number): number {
    const [tookMs, tripMs] = [this.#tookMs ?? Infinity, this.#tripMs ?? 0];
    // A single handler may block the event loop, and with it the timer that returns the waiting jobs.
    if (this.#concurrency === 1) return 0;
    if (!this.#allowed || tookMs >= tripMs || this.#bytes > maxBytes) return 0;
    const wanted = Math.min(maxJobs, Math.floor((1.5 * this.#concurrency * tripMs) / tookMs));
    return Math.max(0, Math.min(wanted - extra, 2 * acks));
  }

  /** Records how long a job has occupied its slot. If the worker has stopped claiming, it returns the waiting jobs. */
  handled(ms: number): void {
    this.#tookMs = average(this.#tookMs, ms);
    if (this.size === 0 || performance.now() - this.#claimed < maxClaimAgeMs) return;
    // If the handler has blocked the event loop, an outdated response may be waiting to be read.
    const blocked = ms >= maxClaimAgeMs && performance.nodeTiming.idleTime - this.#idleMs < ms / 2;
    if (this.requested === 0 || blocked) this.deny("no handler became free");
  }

  /** Records the response to a transaction that acks and claims, with the jobs that have no slot. */
  responded(tripMs: number, allowed: boolean, claims: Claim[]): void {
    this.#tripMs = average(this.#tripMs, Math.min(tripMs, maxTripMs));
    this.#allowed = allowed;
    this.#claimed = performance.now();
    this.#idleMs = performance.nodeTiming.idleTime;
    for (const claim of claims) {
      this.#waiting.push(claim);
      this.#count(claim, 1);
    }
    this.#waiting.sort((a, b) => b.job.priority - a.job.priority);
    if (!allowed) this.deny("the queue allows no claims ahead");
    else if (!this.#timer) this.#watch();
  }

  /** Returns the waiting jobs, and asks for none until a later request is told that it may. */
  deny(reason: string): void {
    this.#allowed = false;
    this.denials++;
    this.#returnAll(reason);
  }

  /** Removes the next job. It may have been lost. */
  take(): Claim | undefined {
    this.#returnIfLate();
    const claim = this.#waiting.shift();
    if (claim) this.#count(claim, -1);
    return claim;
  }

  #count({ job, received }: Claim, change: 1 | -1): void {
    const body = job.body?.kind;
    if (body?.case === "text" || body?.case === "bytes") this.#bytes += change * Buffer.byteLength(body.value);
    const left = (this.#arrivals.get(received) ?? 0) + change;
    if (left > 0) this.#arrivals.set(received, left);
    else this.#arrivals.delete(received);
  }

  get #waitedMs(): number {
    return this.#arrivals.keys().next().value?.ageMs ?? 0;
  }

  #watch(): void {
    const check = (): void => {
      this.#returnIfLate();
      this.#watch();
    };
    this.#timer = this.size > 0 ? setTimeout(check, Math.max(1, maxWaitMs - this.#waitedMs)) : undefined;
  }

  #returnIfLate(): void {
    if (this.#waitedMs < maxWaitMs) return;
    this.#tookMs = maxWaitMs;
    this.deny("the worker's handlers have become slow");
  }

  #returnAll(reason: string): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#arrivals.clear();
    this.#bytes = 0;
    if (this.size > 0) this.#giveBack(this.#waiting.splice(0), reason);
  }
}
