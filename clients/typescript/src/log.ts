import type { Logger } from "./config.js";
import { pollDeadlines } from "./lease/deadline.js";
import { inBackground } from "./util/background.js";

/** How many lines may wait. Further ones are dropped and counted. */
const maxPending = 1024;
/** How long lines are held back at most. It exceeds the time from a renewal to hold-until with the default TTL. */
const maxHoldMs = 10_000;
/** How long the logger may run before timers and I/O get a turn. */
const sliceMs = 1;

/** The logs with pending lines. A program often exits because of the loss that they explain. */
const unwritten = new Set<Log>();

function flushAll(): void {
  for (const log of unwritten) log.flush();
}

/**
 * Passes lines to the application's logger, which may block the event loop. The logger is called in a later
 * turn, so a loss is signaled first, and not while a renewal is open. A slow logger gets one line in each turn.
 */
export class Log implements Logger {
  readonly #logger: Required<Logger>;
  readonly #pending: { write(): void; due: number }[] = [];
  readonly #warned = new Set<string>();
  #dropped = 0;
  #holds = 0;
  #scheduled = false;
  #overdue: NodeJS.Timeout | undefined;

  constructor(logger: Required<Logger>) {
    this.#logger = logger;
  }

  debug(message: string): void {
    if (this.#pending.length < maxPending / 2) this.#add("debug", message);
  }

  warn(message: string): void {
    if (this.#pending.length < maxPending) this.#add("warn", message);
    else this.#dropped++;
  }

  /** Warns unless it has before. The message must be a constant. */
  warnOnce(message: string): void {
    if (!this.#warned.has(message)) this.warn(message);
    this.#warned.add(message);
  }

  /** A backlog of warnings does not displace it. */
  error(message: string): void {
    if (this.#pending.length < 2 * maxPending) this.#add("error", message);
    else this.#dropped++;
  }

  /** Calls other code of the application, which must not throw, in the same way as the logger. */
  defer(write: () => void): void {
    if (this.#pending.length < 4 * maxPending) this.#push(write);
    else this.#dropped++;
  }

  /** Holds lines back until the result is disposed. */
  hold(): Disposable {
    this.#holds++;
    return {
      [Symbol.dispose]: () => {
        if (--this.#holds === 0 && this.#pending.length > 0) this.#writeSoon();
      },
    };
  }

  /** Writes all lines at once. */
  flush(): void {
    while (this.#pending.length > 0) this.#writeLine();
  }

  #add(level: keyof Logger, message: string): void {
    this.#push(() => this.#logger[level](message));
  }

  #push(write: () => void): void {
    if (this.#pending.push({ write, due: performance.now() + maxHoldMs }) > 1) return;
    if (unwritten.size === 0) process.on("exit", flushAll);
    unwritten.add(this);
    this.#writeSoon();
  }

  #writeSoon(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    const write = (): void => {
      this.#scheduled = false;
      this.#writeSlice();
    };
    inBackground(() => setImmediate(write));
  }

  #writeSlice(): void {
    clearTimeout(this.#overdue);
    const end = performance.now() + sliceMs;
    for (let line = this.#pending[0]; line; line = this.#pending[0]) {
      const now = performance.now();
      if (this.#holds > 0 && now < line.due) {
        this.#overdue = setTimeout(() => this.#writeSoon(), line.due - now).unref();
        return;
      }
      if (now > end) {
        this.#writeSoon();
        return;
      }
      this.#writeLine();
    }
  }

  #writeLine(): void {
    const line = this.#pending.shift();
    if (!line) return;
    if (this.#pending.length === 0) {
      unwritten.delete(this);
      if (unwritten.size === 0) process.off("exit", flushAll);
      if (this.#dropped > 0) this.#add("warn", `${this.#dropped} log lines were dropped`);
      this.#dropped = 0;
    }
    const called = performance.now();
    line.write();
    // After a logger has blocked, the application's callbacks could run before the deadlines' timers.
    if (performance.now() - called > sliceMs) pollDeadlines();
  }
}
