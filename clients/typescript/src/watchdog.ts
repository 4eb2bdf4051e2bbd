import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { type ConclaveError, createError, messageOf } from "./errors.js";
import { type Signal, settles } from "./util/abort.js";
import { alarmLayout, control, program, roles, tickMs } from "./watchdog-thread.js";

const alarmsPerPage = 64;
const startTimeoutMs = 30_000;
const encoder = new TextEncoder();
// The threads read the real clocks, so a replacement by the application's tests must not apply.
const wallMs = Date.now;
const monotonicNs = process.hrtime.bigint;

/** Ends the process at a deadline. */
export interface Alarm {
  /** Moves the deadline. The exit takes less than half of `slackMs`. `why` explains the loss, once it is known. */
  set(inMs: number, slackMs: number, why?: string): void;
  cancel(): void;
}

/** Implements `exitOnLoss` with threads that do not depend on the event loop, and do not keep the process alive. */
export class Watchdog {
  readonly #words = new Int32Array(new SharedArrayBuffer(4 * control.words));
  readonly #threads: Worker[] = [];
  readonly #started: Promise<ConclaveError | undefined>;
  readonly #free: BigInt64Array[] = [];
  #alarms = 0;
  #closed = false;

  constructor() {
    const text = new Uint8Array(new SharedArrayBuffer(alarmLayout.bytes));
    // The threads must not load the application's preloaded modules, or print through the event loop.
    const options = { eval: true, execArgv: [], env: {}, stdout: true, stderr: true };
    try {
      for (const role of roles) {
        this.#threads.push(new Worker(program, { ...options, workerData: { role, words: this.#words, text } }));
      }
    } catch (error) {
      throw this.#fail(error);
    }
    // Afterwards, a thread's error has no listener, and so is an uncaught exception.
    this.#started = Promise.all(this.#threads.map((thread) => once(thread, "message"))).then(
      () => undefined,
      (error) => this.#fail(error),
    );
    for (const thread of this.#threads) thread.unref();
  }

  /** Rejects unless the threads are running. No session may be opened before. */
  async ready(signal: Signal): Promise<void> {
    const started = await settles(this.#started, startTimeoutMs, { signal });
    signal.throwIfAborted();
    const failure = started ? await this.#started : startError(`it has not responded for ${startTimeoutMs} ms`);
    if (failure) throw failure;
  }

  /** Returns an alarm for the code under a grant. It has no deadline yet. */
  alarm(grant: string): Alarm {
    if (this.#free.length === 0) this.#addPage();
    const alarm = this.#free.pop() as BigInt64Array;
    const text = new Uint8Array(alarm.buffer, alarm.byteOffset, alarmLayout.bytes).subarray(8 * alarmLayout.words);
    const explain = (why: string): void => {
      alarm[alarmLayout.length] = BigInt(encoder.encodeInto(`${grant}: ${why}`, text).written);
    };
    explain(
      "its session was not renewed or reconnected in time; the cluster was unreachable or the event loop was blocked",
    );
    this.#alarms++;
    return {
      set: (inMs, slackMs, why) => {
        alarm[alarmLayout.slackMs] = BigInt(Math.floor(slackMs));
        if (why) explain(why);
        const inUs = BigInt(Math.max(0, Math.ceil(inMs * 1000)));
        Atomics.store(alarm, alarmLayout.wall, BigInt(wallMs() + 1) * 1000n + inUs);
        Atomics.store(alarm, alarmLayout.monotonic, monotonicNs() / 1000n + inUs);
        if (inMs > tickMs) return; // the thread wakes up before that
        Atomics.add(this.#words, control.wake, 1);
        Atomics.notify(this.#words, control.wake);
      },
      cancel: () => {
        Atomics.store(alarm, alarmLayout.monotonic, 0n);
        this.#free.push(alarm);
        if (--this.#alarms === 0 && this.#closed) this.close();
      },
    };
  }

  /** Stops the threads as soon as no alarm is left. */
  close(): void {
    this.#closed = true;
    // An exit that has begun may have interrupted Node.js, so it must be completed.
    if (this.#alarms > 0 || Atomics.load(this.#words, control.fired) !== 0) return;
    for (const thread of this.#threads.splice(0)) void thread.terminate();
  }

  #addPage(): void {
    const page = new SharedArrayBuffer(alarmsPerPage * alarmLayout.bytes);
    for (let at = 0; at < page.byteLength; at += alarmLayout.bytes) {
      this.#free.push(new BigInt64Array(page, at, alarmLayout.words));
    }
    this.#threads[roles.indexOf("watch")]?.postMessage(page);
  }

  #fail(error: unknown): ConclaveError {
    this.close();
    return startError(error);
  }
}

function startError(cause: unknown): ConclaveError {
  return createError("INTERNAL", `the watchdog for exitOnLoss cannot start: ${messageOf(cause)}`, { cause });
}
