import type { Claim } from "./claim.js";
import type { Block } from "./lease/block.js";

/** A worker tolerates this many abandoned handlers, or its concurrency if that is higher. */
const minAbandoned = 10;

/** The place of one handler. */
export interface Slot {
  /** A job that was claimed ahead is chosen when the slot has its turn. */
  claim: Claim | undefined;
  /** When it was occupied, as a time of `performance.now`. */
  readonly since: number;
}

/** Counts a worker's handlers. A job occupies its slot until its handler has ended or is abandoned. */
export class Slots {
  readonly busy = new Set<Slot>();
  /** The slots for which open requests claim jobs. */
  reserved = 0;
  abandoned = 0;
  readonly #concurrency: number;
  readonly #onVacated: () => void;

  constructor(concurrency: number, onVacated: () => void) {
    this.#concurrency = concurrency;
    this.#onVacated = onVacated;
  }

  get free(): number {
    return this.#concurrency - this.busy.size - this.reserved;
  }

  get tooManyAbandoned(): boolean {
    return this.abandoned > Math.max(this.#concurrency, minAbandoned);
  }

  occupy(claim?: Claim): Slot {
    const slot = { claim, since: performance.now() };
    this.busy.add(slot);
    return slot;
  }

  vacate(slot: Slot): void {
    if (this.busy.delete(slot)) this.#onVacated();
  }

  /** Frees the slot of a handler that has ignored its signal, and counts the handler until it ends. */
  abandon(slot: Slot, block: Block): void {
    this.abandoned++;
    void block.ended.then(() => this.abandoned--);
    this.vacate(slot);
  }
}
