/** Exponential backoff with jitter, from 25 ms up to 1 s. */
export class Backoff {
  failures = 0;

  /** Counts a failure and returns the pause in milliseconds. The first `free` failures have none. */
  next(free = 0): number {
    const doublings = this.failures++ - free;
    if (doublings < 0) return 0;
    return Math.min(25 * 2 ** doublings, 1000) * (0.5 + Math.random() / 2);
  }

  reset(): void {
    this.failures = 0;
  }
}
