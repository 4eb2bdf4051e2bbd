import type { Claim } from "./claim.js";
import type { Block } from "./lease/block.js";
import type { Stamp } from "./lease/deadline.js";
import { type Signal, settles } from "./util/abort.js";

/** A worker tolerates this many abandoned handlers, or its concurrency if that is higher. */
const minAbandoned = 10;

/** A slot runs one job after another, for as long as each ack claims the next. */
export interface Slot {
  claim: Claim;
  requested: Stamp;
}

/** Counts a worker's handlers. A job occupies its slot until its handler has ended or is abandoned. */
export class Slots {
  readonly busy = new Set<Slot>();
  abandoned = 0;
  readonly #concurrency: number;
  #onVacated: (() => void) | undefined;

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  get free(): number {
    return this.#concurrency - this.busy.size;
  }

  get tooManyAbandoned(): boolean {
    return this.abandoned > Math.max(this.#concurrency, minAbandoned);
  }

  vacate(slot: Slot): void {
    if (this.busy.delete(slot)) this.#onVacated?.();
  }

  /** Frees the slot of a handler that has ignored its signal, and counts the handler until it ends. */
  abandon(slot: Slot, block: Block): void {
    this.abandoned++;
    void block.ended.then(() => this.abandoned--);
    this.vacate(slot);
  }

  /** Waits until `count` slots are free, the time is over or the signal aborts. It supports one caller at a time. */
  async awaitFree(count: number, ms: number, signal?: Signal): Promise<void> {
    if (this.free >= count) return;
    const freed = new Promise<void>((resolve) => {
      this.#onVacated = () => {
        if (this.free >= count) resolve();
      };
    });
    await settles(freed, ms, { signal });
  }
}
