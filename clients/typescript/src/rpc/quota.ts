// The limits of plain HTTP, where each open request has a connection.
import { readFileSync } from "node:fs";
import { ConclaveError, createError } from "../errors.js";
import { onAbort, type Signal } from "../util/abort.js";

/** A semaphore that serves its callers in order. */
export class Quota {
  #free: number;
  readonly #queue = new Set<() => void>();

  constructor(limit: number) {
    this.#free = limit;
  }

  /** Resolves to a function whose first call frees what was taken, or to undefined when the signal aborts. */
  take(signal: Signal): Promise<(() => void) | undefined> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve(undefined);
      const begin = (): void => {
        unsubscribe();
        this.#free--;
        let taken = true;
        resolve(() => {
          if (!taken) return;
          taken = false;
          this.#free++;
          const [next] = this.#queue;
          if (next && this.#queue.delete(next)) next();
        });
      };
      const unsubscribe = onAbort(signal, () => {
        this.#queue.delete(begin);
        resolve(undefined);
      });
      if (this.#free > 0) begin();
      else this.#queue.add(begin);
    });
  }
}

/** A wait or a stream was not sent, because the others have all the descriptors that they may have. */
export class NoDescriptorError extends ConclaveError {}

/** The open waits and streams of all clients, and their limit. */
let lasting = 0;
let maxLasting: number | undefined;

function descriptorLimit(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1] ?? 1024);
  } catch {
    return 1024; // only Linux has that file
  }
}

/**
 * Takes a descriptor for a wait or a stream, and returns a function that frees it. Unless a proxy has `declined` the
 * upgrade, a retry can succeed in a pipeline.
 */
export function takeDescriptor(url: string, declined: boolean): () => void {
  maxLasting ??= Math.floor(descriptorLimit() / 2);
  if (lasting >= maxLasting) {
    const message = `${lasting} waits and streams have a connection each, which is half of the descriptors; let the proxy at ${url} pass the header Upgrade, or raise ulimit -n`;
    throw declined ? new NoDescriptorError("TOO_MANY", message) : createError("OVERLOADED", message);
  }
  lasting++;
  return () => void lasting--;
}
