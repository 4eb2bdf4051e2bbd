import { setImmediate as nextTurn } from "node:timers/promises";
import { Stamp } from "./lease/deadline.js";
import type { Lease } from "./lease/lease.js";

/** A turn that takes this part of the TTL counts as blocked. */
const blockedPart = 0.02;
/** A renewal is due when this part of the TTL is left. */
const duePart = 0.6;
/** How long `lull` waits for handlers that are about to start. A request costs as much CPU time as several of them. */
const lullMs = 3;

/** Starts one handler in each turn of the event loop, so that a batch of synchronous ones cannot delay renewals. */
export class Turns {
  #free: Promise<void> = Promise.resolve();
  /** The number of turns that were taken and have not ended. */
  #taken = 0;
  /** When the current turn began. */
  #began: Stamp | undefined;

  /** Resolves when the caller may start a handler. */
  take(lease: Lease): Promise<void> {
    const turn = this.#free;
    this.#taken++;
    this.#free = turn.then(() => this.#endTurn(lease));
    return turn;
  }

  /** Resolves when all handlers have had their turn, or between two turns once `lullMs` have passed. */
  async lull(): Promise<void> {
    const began = this.#began ?? new Stamp();
    while (began.ageMs < lullMs) {
      await nextTurn();
      if (this.#taken === 0) return;
    }
  }

  async #endTurn(lease: Lease): Promise<void> {
    const began = new Stamp();
    this.#began = began;
    await nextTurn();
    this.#began = undefined;
    this.#taken--;
    if (began.ageMs < lease.ttlMs * blockedPart) return;
    // A renewal needs several turns, and the next handler may block too. A second renewal is needed if the
    // first was sent before the block.
    for (let renewals = 0; renewals < 2 && lease.alive && lease.deadline.leftMs < lease.ttlMs * duePart; renewals++) {
      await lease.keeper.renew();
    }
  }
}
