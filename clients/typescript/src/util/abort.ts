import { originalOf, share } from "../errors.js";

/** Longer delays overflow Node's timers, which then fire at once. */
const maxTimerMs = 2 ** 31 - 1;

/** Calls pass scopes to each other, because creating an AbortSignal is expensive in Node 20. */
export type Signal = AbortSignal | Scope;

const subscribers = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  const callbacks = subscribers.get(this) ?? [];
  subscribers.delete(this);
  for (const callback of callbacks) callback();
}

function nothing(): void {}

/**
 * Calls `callback` when `signal` aborts, or now if it has, and returns a function that unsubscribes.
 * All subscribers share one listener, so many concurrent calls do not trigger Node's leak warning.
 */
export function onAbort(signal: Signal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback();
  if (!signal || signal.aborted) return nothing;
  if (signal instanceof Scope) return signal.subscribe(callback);
  const callbacks = subscribers.get(signal) ?? new Set();
  if (callbacks.size === 0) {
    subscribers.set(signal, callbacks);
    signal.addEventListener("abort", notify, { once: true });
  }
  callbacks.add(callback);
  return () => {
    if (callbacks.delete(callback) && callbacks.size === 0) signal.removeEventListener("abort", notify);
  };
}

/**
 * An abort controller that follows other signals until it is disposed. It replaces AbortSignal.any and
 * AbortSignal.timeout, which leak or are garbage-collected too early in Node 20.
 */
export class Scope implements Disposable {
  aborted = false;
  reason: unknown;
  readonly #unsubscribe: (() => void)[];
  #callbacks: Set<() => void> | undefined;
  #controller: AbortController | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(...parents: (Signal | undefined)[]) {
    this.#unsubscribe = parents.map((parent) => onAbort(parent, () => this.abort(parent?.reason)));
  }

  /** The equivalent AbortSignal, which is created on first use. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.aborted) this.#controller.abort(this.reason);
    return this.#controller.signal;
  }

  /** Use `onAbort`, which also handles a scope that has aborted. */
  subscribe(callback: () => void): () => void {
    this.#callbacks ??= new Set();
    const callbacks = this.#callbacks.add(callback);
    return () => void callbacks.delete(callback);
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  abort(reason: unknown = new DOMException("This operation was aborted", "AbortError")): void {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = share(reason);
    for (const callback of this.#callbacks ?? []) callback();
    this.#callbacks = undefined;
    this.#controller?.abort(reason);
  }

  /** Aborts after a delay, which replaces any earlier one. Infinity only clears the timer. */
  abortAfter(ms: number, reason?: () => unknown): void {
    clearTimeout(this.#timer);
    if (ms <= maxTimerMs) this.#timer = setTimeout(() => this.abort(reason?.()), ms);
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
  }
}

export interface WaitOptions {
  signal?: Signal;
  /** The timer does not keep the process alive. */
  background?: boolean;
}

function waitFor(promise: Promise<unknown> | undefined, ms: number, options: WaitOptions): Promise<boolean> {
  return new Promise((resolve) => {
    if (options.signal?.aborted) return resolve(false);
    const end = (settled: boolean): void => {
      clearTimeout(timer);
      unsubscribe();
      resolve(settled);
    };
    const timer = ms <= maxTimerMs ? setTimeout(end, Math.max(0, Math.ceil(ms)), false) : undefined;
    if (options.background) timer?.unref();
    const unsubscribe = onAbort(options.signal, () => end(false));
    const settle = (): void => end(true);
    promise?.then(settle, settle);
  });
}

/** Reports whether `promise` settles before the time is over or the signal aborts. It never rejects. */
export function settles(promise: Promise<unknown>, ms: number, options: WaitOptions = {}): Promise<boolean> {
  return waitFor(promise, ms, options);
}

/** Resolves after a delay, or as soon as the signal aborts. It never rejects. */
export async function pause(ms: number, options: WaitOptions = {}): Promise<void> {
  await waitFor(undefined, ms, options);
}

/** Reports whether `error` is the reason of `signal`, or was caused by it. */
export function causedBy(error: unknown, signal: Signal | undefined): boolean {
  if (!signal?.aborted) return false;
  for (let depth = 0, cause = error; depth < 10; depth++) {
    if (originalOf(cause) === originalOf(signal.reason)) return true;
    if (!(cause instanceof Error)) break;
    if (cause.name === "AbortError") return true;
    cause = cause.cause;
  }
  return false;
}
