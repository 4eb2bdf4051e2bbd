import { AsyncLocalStorage } from "node:async_hooks";
import { createError, hasReason } from "../errors.js";
import { onAbort, Scope, type Signal } from "../util/abort.js";
import { inBackground } from "../util/background.js";
import type { Grant } from "./grants.js";

/** A hold, a term or a claim, as the code in its block sees it. */
export interface Owner {
  /** Reads the clock. */
  readonly held: boolean;
  /** Aborts when the code must stop: with the end of the grant, or earlier. */
  readonly signal: Signal;
}

/** What a wait needs of a block. */
export interface Enclosing {
  readonly open: boolean;
  readonly isJob: boolean;
  readonly grant: Grant;
  readonly owner: Owner;
}

const storage = new AsyncLocalStorage<Enclosing[]>();

function openBlocks(): Enclosing[] {
  return storage.getStore()?.filter((block) => block.open) ?? [];
}

/** Reports whether the caller runs under a job's claim. */
export function inHandler(): boolean {
  return openBlocks().some((block) => block.isJob);
}

/** Returns the holds, terms and claims under which the caller runs. */
export function enclosingOwners(): Owner[] {
  return openBlocks().map((block) => block.owner);
}

/** Runs code, and the asynchronous work that it starts, as part of a block. */
export function runInside<T>(block: Enclosing, code: () => T): T {
  return storage.run([...openBlocks(), block], code);
}

/** Like `inBackground`, for a loop whose waits still end with the caller's blocks. */
export function inEnclosedBackground<T>(code: () => T): T {
  const blocks = openBlocks();
  return inBackground(() => (blocks.length > 0 ? storage.run(blocks, code) : code()));
}

/** Like `runInside`, for the rest of the calling function. */
export function continueInside(block: Enclosing): void {
  storage.enterWith([...openBlocks(), block]);
}

/**
 * The signal of a wait. It also aborts with the signal to an enclosing block, and at once if one has lost its grant.
 * A block that was asked to stop still has its grant, and may wait in order to clean up.
 */
export class WaitScope extends Scope {
  readonly #blocks = openBlocks();
  readonly #unfollow: (() => void)[];

  constructor(...parents: (Signal | undefined)[]) {
    super(...parents);
    this.#unfollow = this.#blocks.map((block) => {
      const { owner, grant } = block;
      const source = owner.held && !owner.signal.aborted ? owner.signal : grant.lifetime;
      return onAbort(source, () => this.#follow(block, source.reason));
    });
  }

  /** Reads the clock for each enclosing block, because its timer may be late. */
  override throwIfAborted(): void {
    for (const block of this.#blocks) if (!block.owner.held) this.#follow(block, block.grant.lifetime.reason);
    super.throwIfAborted();
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]();
    for (const unfollow of this.#unfollow) unfollow();
  }

  #follow({ open, grant }: Enclosing, reason: unknown): void {
    const released = hasReason(grant.lifetime.reason, "RELEASED") && !grant.expires;
    if (!open || released) return;
    // A wait would take that reason for the end of its own session.
    this.abort(hasReason(reason, "SESSION_LOST") ? createError("LOST", reason.message, { cause: reason }) : reason);
  }
}
