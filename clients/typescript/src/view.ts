import { createError, hasReason, messageOf, released } from "./errors.js";
import type { Rpc } from "./rpc/rpc.js";
import { onAbort, pause, Scope, settles } from "./util/abort.js";
import { checkFunction, checkMs, checkSignal, checkString } from "./util/arguments.js";
import { inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";
import { Feed } from "./view-feed.js";
import type { ViewState } from "./view-state.js";

/** An iterator that is further behind skips values. */
const maxBehind = 1000;

export interface ViewOptions<T> {
  /** Converts each state to the view's value. If it throws, the view keeps the last state that it has accepted. */
  parse?: (state: ViewState) => T | PromiseLike<T>;
  /** Closes the view. */
  signal?: AbortSignal;
  /** How long the first load may take. Default: the client's `timeoutMs`. */
  timeoutMs?: number;
}

/**
 * A copy of the keys with a prefix, which follows the cluster until it is closed, and keeps the process alive. It never
 * has a part of a transaction, and recovers by itself from outages, compactions and restores.
 */
export class View<T> implements AsyncIterable<T>, Disposable, AsyncDisposable {
  readonly prefix: string;
  readonly #rpc: Rpc;
  readonly #parse: (state: ViewState) => T | PromiseLike<T>;
  readonly #closed: Scope;
  readonly #feed: Feed;
  readonly #readers = new Set<{ unread: T[]; wake?: () => void }>();
  #accepted: { state: ViewState; value: T } | undefined;
  #rejection: { error: unknown } | undefined;
  #failure: unknown;

  private constructor(rpc: Rpc, prefix: string, { parse = (state) => state as T, signal }: ViewOptions<T>) {
    checkFunction("parse", parse);
    this.prefix = checkString("the prefix", prefix);
    this.#rpc = rpc;
    this.#parse = parse;
    this.#closed = new Scope(checkSignal(signal), rpc.closing);
    this.#feed = new Feed(rpc, prefix, this.#closed);
    onAbort(this.#closed, () => {
      this.#closed[Symbol.dispose]();
      for (const reader of this.#readers) reader.wake?.();
    });
  }

  /** Use the client's `view`. */
  static async open<T>(rpc: Rpc, prefix: string, options: ViewOptions<T>): Promise<View<T>> {
    const timeoutMs = checkMs("timeoutMs", options.timeoutMs ?? rpc.timeoutMs, 1);
    const view = new View(rpc, prefix, options);
    const loaded = new Promise<void>((resolve, reject) => inBackground(() => view.#keep(resolve)).catch(reject));
    try {
      if (!(await settles(loaded, timeoutMs, { signal: view.#closed }))) {
        view.#closed.throwIfAborted();
        throw createError(
          "UNAVAILABLE",
          `${view.#description} was not loaded in time; check that the cluster is reachable`,
        );
      }
      await loaded;
      return view;
    } catch (error) {
      view.close();
      throw error;
    }
  }

  /** The last state that the parser has accepted. */
  get state(): ViewState {
    return this.#accepted?.state as ViewState;
  }

  /** The parser's result for `state`. Without a parser, it is the state. */
  get value(): T {
    return this.#accepted?.value as T;
  }

  /** Why the view cannot follow the keys, or why the parser has rejected the newest state. An outage is no error. */
  get error(): unknown {
    return this.#failure ?? this.#rejection?.error;
  }

  /** False while the view is disconnected or catching up, while its newest state is rejected, and once it is closed. */
  get current(): boolean {
    return this.#feed.current && !this.#rejection && !this.#closed.aborted;
  }

  /** Yields the present value, and then one for each revision that changes the keys, until the view is closed. */
  async *[Symbol.asyncIterator](): AsyncGenerator<T, void> {
    const reader: { unread: T[]; wake?: () => void } = { unread: [this.value] };
    this.#readers.add(reader);
    try {
      while (!this.#closed.aborted) {
        if (reader.unread.length > 0) yield reader.unread.shift() as T;
        else await new Promise<void>((wake) => Object.assign(reader, { wake }));
      }
    } finally {
      this.#readers.delete(reader);
    }
  }

  /** Stops following the keys. The last value stays readable. */
  close(): void {
    this.#closed.abort(released(`${this.#description} is closed`));
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  get #description(): string {
    return `the view of "${this.prefix}"`;
  }

  /** It rejects only before the first state. */
  async #keep(loaded: () => void): Promise<void> {
    const signal = this.#closed;
    for (const backoff = new Backoff(); !signal.aborted; await pause(backoff.next(), { signal })) {
      try {
        for await (const state of this.#feed.states()) {
          this.#failure = undefined;
          await this.#publish(state);
          backoff.reset();
          loaded();
        }
      } catch (error) {
        if (signal.aborted || hasReason(error, "COMPACTED", "FUTURE_REVISION")) continue;
        if (!this.#accepted) throw error;
        const repeated = this.#failure !== undefined && messageOf(this.#failure) === messageOf(error);
        this.#failure = error;
        this.#rpc.log[repeated ? "debug" : "warn"](`${this.#description} is stale, retrying: ${messageOf(error)}`);
      }
    }
  }

  async #publish(state: ViewState): Promise<void> {
    let value: T;
    try {
      value = await this.#parse(state);
    } catch (error) {
      if (!this.#accepted) throw error;
      this.#rejection = { error };
      const kept = `${this.#description} keeps revision ${this.state.revision}`;
      this.#rpc.log.warn(`${kept}, because its parser rejects revision ${state.revision}: ${messageOf(error)}`);
      return;
    }
    if (this.#closed.aborted) return;
    this.#accepted = { state, value };
    this.#rejection = undefined;
    for (const reader of this.#readers) {
      if (reader.unread.push(value) > maxBehind) reader.unread.shift();
      reader.wake?.();
    }
  }
}
