import { isPromise } from "node:util/types";
import { Scope, settles } from "../util/abort.js";
import { invalid } from "../util/arguments.js";

export function transactionEnded(): Error {
  return invalid("the fenced transaction has ended; await all its statements inside the callback");
}

/**
 * Admits the operations of one callback. Work can outlive the callback, as the other branches of a rejected Promise.all
 * do, and one operation can have several statements. Any that followed the rollback would commit without a fence.
 */
export class Gate {
  isOpen = true;
  timeoutMs = Infinity;
  hasExpired = false;
  /** Aborts once the transaction has ended, which a timeout or a closed connection can do before the callback has. */
  readonly ended = new Scope();
  readonly #pending = new Set<Promise<unknown>>();
  #work: Promise<unknown> | undefined;

  /** Runs the callback. The transaction may end once this has settled. */
  async run<T>(callback: () => T | PromiseLike<T>): Promise<T> {
    const work = (async () => callback())();
    this.#work = work;
    this.hasExpired = !(await settles(work, this.timeoutMs));
    await this.close();
    if (this.hasExpired) throw transactionEnded();
    return work;
  }

  /** Starts an operation. Those of the fence itself may follow the callback. */
  pass<T>(start: () => T, isOwn = false): T {
    if (this.ended.aborted || !(this.isOpen || isOwn)) throw transactionEnded();
    const result = start();
    if (!isPromise(result)) return result;
    const pending = this.unlessEnded(result);
    this.#pending.add(pending);
    return pending.finally(() => this.#pending.delete(pending)) as T;
  }

  /** postgres.js 3 never settles the statements that were queued for a closed connection. */
  async unlessEnded<T>(result: Promise<T>): Promise<T> {
    if (await settles(result, Infinity, { signal: this.ended })) return result;
    throw transactionEnded();
  }

  /** Rejects further operations, and waits for the others. */
  async close(): Promise<void> {
    this.isOpen = false;
    await Promise.allSettled(this.#pending);
  }

  /** Records the end of the transaction, and waits for the callback. */
  async end(): Promise<void> {
    this.isOpen = false;
    this.ended.abort();
    await Promise.allSettled([this.#work]);
  }
}
