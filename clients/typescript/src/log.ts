import type { Logger } from "./config.js";
import { pollDeadlines } from "./lease/deadline.js";

/** How many lines may wait. Further ones are dropped and counted. */
const maxPending = 1024;
/** How long lines are held back at most. It exceeds the time from a renewal to hold-until with the default TTL. */
const maxHoldMs = 10_000;

/**
 * Passes lines to the application's logger, which may block the event loop. The logger is called in a later
 * turn, so a loss is signaled first, and not while a renewal is open.
 */
export class Log implements Logger {
  readonly #logger: Logger;
  readonly #pending: [keyof Logger, string][] = [];
  #dropped = 0;
  #holds = 0;
  #overdue: NodeJS.Timeout | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  debug(message: string): void {
    if (this.#pending.length < maxPending / 2) this.#add("debug", message);
  }

  warn(message: string): void {
    if (this.#pending.length < maxPending) this.#add("warn", message);
    else this.#dropped++;
  }

  /** Holds lines back until the result is disposed. */
  hold(): Disposable {
    this.#holds++;
    return {
      [Symbol.dispose]: () => {
        if (--this.#holds === 0 && this.#pending.length > 0) this.#flushSoon();
      },
    };
  }

  flush(): void {
    clearTimeout(this.#overdue);
    if (this.#dropped > 0) this.#pending.push(["warn", `${this.#dropped} log lines were dropped`]);
    this.#dropped = 0;
    for (const [level, message] of this.#pending.splice(0)) {
      const called = performance.now();
      this.#logger[level](message);
      // After a logger has blocked, the application's callbacks could run before the deadlines' timers.
      if (performance.now() - called > 1) pollDeadlines();
    }
  }

  #add(level: keyof Logger, message: string): void {
    if (this.#pending.push([level, message]) > 1) return;
    this.#overdue = setTimeout(() => this.flush(), maxHoldMs).unref();
    this.#flushSoon();
  }

  #flushSoon(): void {
    setImmediate(() => {
      if (this.#holds === 0) this.flush();
    });
  }
}
