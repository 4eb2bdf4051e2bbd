import { setImmediate as nextTurn } from "node:timers/promises";
import { createError, hasReason, messageOf, released } from "./errors.js";
import type { Rpc } from "./rpc/rpc.js";
import { onAbort, pause, Scope, settles } from "./util/abort.js";
import { checkFunction, checkMs, checkSignal, checkString } from "./util/arguments.js";
import { inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";
import { Feed, type Version } from "./view-feed.js";
import type { ViewState } from "./view-state.js";

export interface ViewOptions<T> {
  /** Converts the newest state to the view's value. If it throws, the view keeps the last state that it has accepted. */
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
  /** The iterations that wait for a new value. */
  readonly #waiting: (() => void)[] = [];
  /** The newest state, and the last one that the parser has got. */
  #newest: Version | undefined;
  #parsed: Version | undefined;
  #parsing = false;
  #accepted: { version: Version; value: T } | undefined;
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
      this.#wake();
    });
  }

  /** Use the client's `view`. */
  static async open<T>(rpc: Rpc, prefix: string, options: ViewOptions<T>): Promise<View<T>> {
    const timeoutMs = checkMs("timeoutMs", options.timeoutMs ?? rpc.timeoutMs, 1);
    const view = new View(rpc, prefix, options);
    const loaded = new Promise<void>((resolve, reject) => {
      view.#waiting.push(resolve);
      inBackground(() => view.#follow(reject)).catch(reject);
    });
    try {
      if (!(await settles(loaded, timeoutMs, { signal: view.#closed }))) {
        view.#closed.throwIfAborted();
        throw createError(
          "UNAVAILABLE",
          `${view.#description} was not loaded in time; check that the cluster is reachable`,
        );
      }
      await loaded;
      view.#closed.throwIfAborted();
      return view;
    } catch (error) {
      view.close();
      throw error;
    }
  }

  /** The last state that the parser has accepted. */
  get state(): ViewState {
    return this.#accepted?.version.state as ViewState;
  }

  /** The parser's result for `state`. Without a parser, it is the state. */
  get value(): T {
    return this.#accepted?.value as T;
  }

  /** Why the view cannot follow the keys, or why the parser has rejected the newest state. An outage is no error. */
  get error(): unknown {
    return this.#failure ?? this.#rejection?.error;
  }

  /**
   * Whether the view is connected, and `state` was the cluster's within the last 6 s. It is false while the newest
   * state is rejected, and once the view is closed.
   */
  get current(): boolean {
    const fresh = this.#accepted !== undefined && this.#feed.isFresh(this.#accepted.version);
    return fresh && !this.#rejection && !this.#closed.aborted;
  }

  /** Yields the present value, and then the newest one whenever it has changed, until the view is closed. */
  async *[Symbol.asyncIterator](): AsyncGenerator<T, void> {
    for (let last: unknown; !this.#closed.aborted; ) {
      if (last === this.#accepted) {
        await new Promise<void>((wake) => this.#waiting.push(wake));
      } else {
        last = this.#accepted;
        yield this.value;
      }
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

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /** Applies the changes, and never waits for the parser. It fails, or calls `rejected`, only before the first value. */
  async #follow(rejected: (error: unknown) => void): Promise<void> {
    const signal = this.#closed;
    for (const backoff = new Backoff(); !signal.aborted; await pause(backoff.next(), { signal })) {
      try {
        for await (const version of this.#feed.versions()) {
          this.#failure = undefined;
          this.#newest = version;
          backoff.reset();
          if (!this.#parsing) this.#parseNewest().catch(rejected);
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

  async #parseNewest(): Promise<void> {
    this.#parsing = true;
    while (this.#newest && this.#newest !== this.#parsed) {
      await nextTurn(); // so that the messages that have been read are applied
      if (this.#closed.aborted) return;
      this.#parsed = this.#newest;
      const started = performance.now();
      const published = this.#publish(this.#parsed);
      const blockedMs = performance.now() - started;
      await published;
      // One turn reads only a part of a backlog, so the reader gets as much time as the parser has taken from it.
      if (blockedMs >= 1) await pause(blockedMs, { signal: this.#closed });
    }
    this.#parsing = false;
  }

  async #publish(version: Version): Promise<void> {
    const { state } = version;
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
    this.#accepted = { version, value };
    this.#rejection = undefined;
    this.#wake();
  }
}
