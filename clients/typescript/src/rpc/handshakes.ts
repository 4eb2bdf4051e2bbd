import { onAbort, type Signal } from "../util/abort.js";

const maxConcurrent = 2;
/** A handshake that takes longer is waiting for the network, and no longer delays the others. */
const turnMs = 250;

/** Limits concurrent TLS handshakes. A burst of them would block the event loop, and with it the renewals. */
export class Handshakes {
  #running = 0;
  readonly #waiting = new Set<() => void>();

  /** Waits for a turn, or until the signal aborts. Call the result when the handshake has ended. */
  turn(signal: Signal): Promise<() => void> {
    return new Promise((resolve) => {
      const begin = (): void => {
        unsubscribe();
        resolve(this.#begin());
      };
      const unsubscribe = onAbort(signal, () => {
        this.#waiting.delete(begin);
        resolve(() => {});
      });
      if (signal.aborted) return;
      if (this.#running < maxConcurrent) begin();
      else this.#waiting.add(begin);
    });
  }

  #begin(): () => void {
    let ended = false;
    const end = (): void => {
      if (ended) return;
      ended = true;
      clearTimeout(timer);
      this.#running--;
      const [next] = this.#waiting;
      if (next && this.#waiting.delete(next)) next();
    };
    const timer = setTimeout(end, turnMs);
    this.#running++;
    return end;
  }
}
