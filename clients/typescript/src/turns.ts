import { setImmediate as nextTurn } from "node:timers/promises";
import { Stamp } from "./lease/deadline.js";
import type { Lease } from "./lease/lease.js";

/** A turn that takes this part of the TTL counts as blocked. */
const blockedPart = 0.02;
/** A renewal is due when this part of the TTL is left. */
const duePart = 0.6;

/** Starts one handler in each turn of the event loop, so that a batch of synchronous ones cannot delay renewals. */
export class Turns {
  #free: Promise<void> = Promise.resolve();

  /** Resolves when the caller may start a handler. */
  take(lease: Lease): Promise<void> {
    const turn = this.#free;
    this.#free = turn.then(() => endTurn(lease));
    return turn;
  }
}

async function endTurn(lease: Lease): Promise<void> {
  const began = new Stamp();
  await nextTurn();
  if (began.ageMs < lease.ttlMs * blockedPart) return;
  // A renewal needs several turns, and the next handler may block too. A second renewal is needed if the
  // first was sent before the block.
  for (let renewals = 0; renewals < 2 && lease.alive && lease.deadline.leftMs < lease.ttlMs * duePart; renewals++) {
    await lease.keeper.renew();
  }
}
