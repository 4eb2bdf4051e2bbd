import { setImmediate as nextTurn } from "node:timers/promises";
import { Stamp } from "./lease/deadline.js";
import type { Lease } from "./lease/lease.js";
import type { Slot } from "./slots.js";

/** A turn that takes this part of the TTL counts as blocked. */
const blockedPart = 0.02;
/** A renewal is due when this part of the TTL is left. */
const duePart = 0.6;
/** How long `lull` waits for handlers that are about to start. A request costs as much CPU time as several of them. */
const lullMs = 3;
/** How long handlers that end at once may pass a turn on. */
const sliceMs = 1;

/** Starts one handler in each turn of the event loop, so that a batch of synchronous ones cannot delay renewals. */
export class Turns {
  readonly #lease: () => Lease | undefined;
  readonly #waiting: { slot: Slot; start(): void }[] = [];
  #active = false;
  /** When the current turn began, and whose it is. */
  #began: Stamp | undefined;
  #holder: Slot | undefined;

  constructor(lease: () => Lease | undefined) {
    this.#lease = lease;
  }

  /** Calls `start` later, when the slot may start a handler. */
  take(slot: Slot, start: () => void): void {
    this.#waiting.push({ slot, start });
    if (!this.#active) void this.#run();
  }

  /** Gives the rest of a turn to the next slot, if this one's handler has ended within it. */
  pass(slot: Slot): void {
    if (slot === this.#holder && this.#began && this.#began.ageMs < sliceMs) this.#next();
  }

  /** Resolves when all handlers have had their turn, or between two turns once `lullMs` have passed. */
  async lull(): Promise<void> {
    const began = this.#began ?? new Stamp();
    while (began.ageMs < lullMs) {
      await nextTurn();
      if (!this.#active) return;
    }
  }

  #next(): void {
    const next = this.#waiting.shift();
    this.#holder = next?.slot;
    next?.start();
  }

  async #run(): Promise<void> {
    this.#active = true;
    await undefined;
    while (this.#waiting.length > 0) {
      const began = new Stamp();
      this.#began = began;
      const ended = nextTurn();
      this.#next();
      await ended;
      this.#began = undefined;
      const lease = this.#lease();
      if (!lease || began.ageMs < lease.ttlMs * blockedPart) continue;
      // A renewal needs several turns, and the next handler may block too. A second renewal is needed if the
      // first was sent before the block.
      for (let renewals = 0; renewals < 2 && lease.alive && lease.deadline.leftMs < lease.ttlMs * duePart; renewals++) {
        await lease.keeper.renew();
      }
    }
    this.#active = false;
  }
}
