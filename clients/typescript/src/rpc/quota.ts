import { onAbort, type Signal } from "../util/abort.js";

/** How long a wait or a stream keeps its connection while others need one. */
const turnMs = 1000;
/** How many turns end at a time. Each costs a new connection, and more would leave no time for the responses. */
const maxInterrupts = 64;

/** A wait or a stream that its caller sends again when it is interrupted, without losing its position. */
export interface Resumable {
  /** Whether it was sent before. */
  resumed: boolean;
  /** When its turn began, as a time of `performance.now`. Its caller sets that once the node can respond. */
  since?: number;
  interrupt(): void;
}

/**
 * Limits the plain HTTP requests that are open, each of which has a connection. Waits and streams may never end, so
 * beyond the limit they take turns.
 */
export class Quota {
  #free: number;
  /** New and resumed requests are served alternately, so that neither waits for all of the others. */
  readonly #queues: [Set<() => void>, Set<() => void>] = [new Set(), new Set()];
  #resumedNext = false;
  /** The open requests that can be interrupted, oldest first. */
  readonly #resumable = new Set<Resumable>();
  #timer: NodeJS.Timeout | undefined;

  constructor(limit: number) {
    this.#free = limit;
  }

  /** Resolves when a request may begin, to a function for its end, or to undefined when the signal aborts. */
  take(signal: Signal, request?: Resumable): Promise<(() => void) | undefined> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve(undefined);
      if (this.#free > 0) return resolve(this.#begin(request));
      const queue = this.#queues[request?.resumed ? 1 : 0];
      const begin = (): void => {
        unsubscribe();
        resolve(this.#begin(request));
      };
      const unsubscribe = onAbort(signal, () => {
        queue.delete(begin);
        resolve(undefined);
      });
      queue.add(begin);
      if (request) this.#rotateSoon();
    });
  }

  interruptAll(): void {
    for (const request of [...this.#resumable]) request.interrupt();
  }

  #begin(request: Resumable | undefined): () => void {
    this.#free--;
    if (request) this.#resumable.add(request);
    return () => {
      this.#free++;
      if (request) this.#resumable.delete(request);
      const [fresh, resumed] = this.#queues;
      const queue = fresh.size === 0 || (this.#resumedNext && resumed.size > 0) ? resumed : fresh;
      this.#resumedNext = queue === fresh;
      const [next] = queue;
      if (next && queue.delete(next)) next();
    };
  }

  #rotateSoon(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      let waiting = Math.min(this.#queues[0].size + this.#queues[1].size, maxInterrupts);
      if (waiting > 0) this.#rotateSoon();
      const due = performance.now() - turnMs;
      for (const request of this.#resumable) {
        if ((request.since ?? Infinity) > due) continue;
        if (waiting-- === 0) break;
        this.#resumable.delete(request);
        request.interrupt();
      }
    }, turnMs / 4);
  }
}
