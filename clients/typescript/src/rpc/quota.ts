import { onAbort, type Signal } from "../util/abort.js";

/** How long a wait or a stream keeps its connection while others need one. */
const turnMs = 1000;

/** A wait or a stream that its caller sends again when it is interrupted, without losing its position. */
export interface Resumable {
  /** Whether it was sent before. */
  resumed: boolean;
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
  /** When each open request that can be interrupted began, oldest first. */
  readonly #resumable = new Map<Resumable, number>();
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

  #begin(request: Resumable | undefined): () => void {
    this.#free--;
    if (request) this.#resumable.set(request, performance.now());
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
      let waiting = this.#queues[0].size + this.#queues[1].size;
      if (waiting > 0) this.#rotateSoon();
      for (const [request, began] of this.#resumable) {
        if (waiting-- === 0 || performance.now() - began < turnMs) break;
        this.#resumable.delete(request);
        request.interrupt();
      }
    }, turnMs / 4);
  }
}
