// The rules in the comments are those of "Presence streams" in docs/contributing/client-protocol.md.

import { randomBytes, randomInt } from "node:crypto";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { type ConclaveError, createError } from "../errors.js";
import type { Attachment } from "../gen/conclave/v1/lease_pb.js";
import { Lost_Kind } from "../gen/conclave/v1/types_pb.js";
import type { Endpoint } from "../rpc/endpoints.js";
import { onAbort, pause, Scope, type Signal } from "../util/abort.js";
import { Backoff } from "../util/backoff.js";
import { loseIfOtherCluster } from "./keeper.js";
import { findMissedLosses, reportLosses, type Watchable } from "./losses.js";
import { type End, PresenceStream } from "./presence-stream.js";

/** How many attempts look for a second node before both streams use the same one. */
const maxMisses = 8;
/** An attempt needs a new connection, whatever the TTL. */
const minAttemptMs = 250;
/** The minimum time between two attachments, in case a proxy cuts every stream. */
const reattachMs = 100;
/** How long an endpoint that did not respond is passed over, because each attempt there delays a session. */
const distrustMs = 300_000;

/** What presence streams need of their lease. */
interface Attachable extends Watchable {
  watch(): void;
}

/** The state of one of the two streams. */
class Slot {
  readonly index: number;
  readonly backoff = new Backoff();
  /** The position of the endpoint that is tried next. */
  cursor: number;
  number = 0n;
  /** The last stream that was attached, until it ends. */
  open: { stream: PresenceStream; at: Attachment; silent: boolean } | undefined;
  broken = false;
  attempting = false;
  /** The attempts that have not found a node other than that of the other stream. */
  misses = 0;
  attemptedAt = 0;
  pauseMs = 0;

  constructor(index: number, cursor: number) {
    this.index = index;
    this.cursor = cursor;
  }

  get healthy(): boolean {
    return this.open !== undefined && !this.open.silent && !this.broken;
  }
}

/** Keeps the two presence streams of a session attached, and shortens its deadline while both are broken. */
export class Presence {
  readonly graceMs: number;
  /** Why the last request has ended. */
  problem = "no response";
  readonly #lease: Attachable;
  readonly #id = randomBytes(8).readBigUInt64BE() | 1n;
  readonly #slots: [Slot, Slot];
  readonly #closed = new Scope();
  /** Aborts at the next change of state. */
  #changed = new Scope();
  #openBy = Infinity;
  #reconnectedAt = -Infinity;
  /** The attempts to separate two streams that share a node. */
  #searches = 0;
  #quiet: Disposable | undefined;

  constructor(lease: Attachable, graceMs: number) {
    const { all, current } = lease.rpc.endpoints;
    this.graceMs = graceMs;
    this.#lease = lease;
    this.#slots = [new Slot(0, all.indexOf(current)), new Slot(1, randomInt(all.length))];
    onAbort(lease.lifetime, () => this.#notify());
  }

  get disconnected(): boolean {
    return this.#slots.every((slot) => slot.broken);
  }

  /** Starts the streams, and reports whether the session can be used (rule 1). It never rejects. */
  async attach(timeoutMs: number, signal: Signal | undefined): Promise<boolean> {
    const { rpc, lifetime } = this.#lease;
    using wait = new Scope(signal, lifetime, rpc.closing);
    wait.abortAfter(timeoutMs);
    onAbort(wait, () => this.#notify());
    this.#openBy = performance.now() + timeoutMs;
    for (const slot of this.#slots) void this.#keep(slot);
    void rpc.credentials.keepFresh(lifetime);
    while (!wait.aborted && !this.#slots.every((slot) => slot.open)) await this.#change();
    this.#openBy = Infinity;
    return !wait.aborted;
  }

  /** Handles a renewal, sent at a time of `performance.now`, that has found the session disconnected (rule 8). */
  reportedDisconnected(sentAt: number): void {
    if (this.disconnected || this.#reconnectedAt >= sentAt) return;
    this.problem = "the nodes saw both connections close";
    for (const slot of this.#slots) this.#setBroken(slot, true);
    this.#lease.lose(this.expiry());
  }

  /** Returns the error of a session that a disconnect has ended. */
  expiry(): ConclaveError {
    const message = `the session expired after a disconnect, with a releaseOnDisconnectMs of ${this.graceMs}: ${this.problem}`;
    return createError("SESSION_EXPIRED", message);
  }

  /** Keeps the streams of a lost session open, so that its blocks have their time to stop (rule 11). It never rejects. */
  async linger(): Promise<void> {
    const { deadline } = this.#lease;
    const inUse = (): boolean => this.#slots.some((slot) => slot.open || slot.attempting);
    while (!this.disconnected && inUse() && deadline.expiresInMs > 0) await this.#change(deadline.expiresInMs);
    this.close();
  }

  close(): void {
    this.#closed.abort();
    this.#holdLog(false);
  }

  #other(slot: Slot): Slot {
    return this.#slots[slot.index === 0 ? 1 : 0];
  }

  get #sharesNode(): boolean {
    const [first, second] = this.#slots.map((slot) => slot.open?.at);
    return second !== undefined && first?.node === second.node && !second.onlyNode;
  }

  /** An attachment renews the lease, so a session that has ended makes none (rule 11). */
  get #active(): boolean {
    return this.#lease.alive;
  }

  /** Rule 5. */
  #mayAttempt(slot: Slot): boolean {
    const other = this.#other(slot);
    return slot.broken || !(other.broken || other.attempting);
  }

  /** Returns the pause between the last attempt and the next one. */
  #pauseMs(slot: Slot): number {
    if (!this.#mayAttempt(slot)) return Infinity;
    if (this.disconnected) return Math.min(slot.pauseMs, this.graceMs / 5);
    if (!slot.healthy) return slot.pauseMs;
    if (slot.index === 0 || !this.#sharesNode) return Infinity;
    return Math.min(reattachMs * 2 ** this.#searches, this.#lease.ttlMs / 3);
  }

  async #keep(slot: Slot): Promise<void> {
    while (this.#active) {
      const dueMs = slot.attemptedAt + this.#pauseMs(slot) - performance.now();
      if (dueMs > 0) {
        await this.#change(dueMs);
        continue;
      }
      slot.attempting = true;
      slot.pauseMs = await this.#attempt(slot);
      slot.attempting = false;
      slot.attemptedAt = performance.now();
      if (this.#sharesNode && slot.misses >= maxMisses) {
        this.#lease.rpc.log.warnOnce(
          "releaseOnDisconnectMs: only one node is reachable, so its crash would disconnect sessions; list several nodes in the endpoints",
        );
      }
      this.#notify();
    }
  }

  /** Makes one attempt, and returns the pause before the next. */
  async #attempt(slot: Slot): Promise<number> {
    const lease = this.#lease;
    const { rpc } = lease;
    if (slot.healthy) this.#searches++;
    const avoids = slot.healthy || (slot.misses < maxMisses && !this.disconnected);
    const avoidNode = avoids ? this.#other(slot).open?.at.node : undefined;
    const releaseOnDisconnect = durationFromMs(this.graceMs);
    const presence = { id: this.#id, index: slot.index, number: ++slot.number, releaseOnDisconnect, avoidNode };
    const request = { namespace: rpc.namespace, leaseId: lease.id, presence };
    const limitMs = Math.min(lease.ttlMs / 5, rpc.attemptTimeoutMs, (this.#openBy - performance.now()) / 2);
    const stream = new PresenceStream(this.#choose(slot), this.#closed);
    const wanted = (): boolean => this.#active && this.#mayAttempt(slot);
    const first = await stream.open(rpc, request, Math.max(limitMs, minAttemptMs), wanted);
    if (!("error" in first) && first.attached) {
      this.#adopt(slot, stream, first.attached);
      return reattachMs;
    }
    stream.close();
    slot.cursor++;
    if (avoidNode) slot.misses++;
    if ("error" in first) {
      this.#ended(slot, first);
      const delayMs = Math.max(slot.backoff.next(rpc.endpoints.all.length), first.error.retryAfterMs);
      return Math.min(delayMs, lease.ttlMs / 10);
    }
    return avoidNode ? 0 : reattachMs;
  }

  /** Selects the next endpoint in turn. The endpoint of the client's calls does not matter (rule 3). */
  #choose(slot: Slot): Endpoint {
    const { all } = this.#lease.rpc.endpoints;
    const inTurn = all.map((_, step) => all[(slot.cursor + step) % all.length] as Endpoint);
    const triesAll = slot.healthy || slot.backoff.failures > maxMisses;
    const trusted = inTurn.filter((node) => triesAll || performance.now() - node.silentAt > distrustMs);
    const taken = slot.misses + slot.backoff.failures === 0 ? this.#other(slot).open?.stream.endpoint : undefined;
    const chosen = trusted.find((node) => node !== taken) ?? trusted[0] ?? (inTurn[0] as Endpoint);
    slot.cursor = all.indexOf(chosen);
    return chosen;
  }

  #adopt(slot: Slot, stream: PresenceStream, at: Attachment): void {
    const lease = this.#lease;
    lease.deadline.poll(); // after hold-until, this closes the stream (rule 7)
    if (loseIfOtherCluster(lease, at.clusterId) || this.#closed.aborted) {
      stream.close();
      return;
    }
    const replaced = slot.open;
    slot.open = { stream, at, silent: false };
    replaced?.stream.close();
    slot.backoff.reset();
    if (!this.#sharesNode) {
      for (const each of this.#slots) each.misses = 0;
      this.#searches = 0;
    }
    this.#setBroken(slot, false);
    lease.listening = true;
    void findMissedLosses(lease);
    void this.#follow(slot, slot.open);
  }

  /** Reads an attached stream until it ends or is replaced. */
  async #follow(slot: Slot, open: NonNullable<Slot["open"]>): Promise<void> {
    const lease = this.#lease;
    const silence = setTimeout(() => {
      open.silent = true;
      slot.cursor++;
      this.#notify();
    }, lease.ttlMs).unref();
    let next = await open.stream.next();
    for (; !("error" in next); next = await open.stream.next()) {
      silence.refresh();
      open.at = next.attached ?? open.at;
      reportLosses(lease, next.lost);
      if (next.lost.some((lost) => lost.kind === Lost_Kind.UNSPECIFIED)) this.close();
      this.#notify();
    }
    clearTimeout(silence);
    if (slot.open !== open) return; // replaced (rule 6)
    slot.open = undefined;
    slot.pauseMs = Math.min(slot.pauseMs, reattachMs);
    lease.listening = this.#other(slot).open !== undefined;
    this.#ended(slot, next);
    this.#notify();
  }

  #ended(slot: Slot, { error, breaks }: End): void {
    if (this.#closed.aborted) return;
    const lease = this.#lease;
    this.problem = error.message;
    if (breaks) this.#setBroken(slot, true);
    lease.loseIfGone(error);
    const level = !slot.healthy && slot.backoff.failures === maxMisses ? "warn" : "debug";
    if (this.#active) lease.rpc.log[level](`session ${lease.id}: retrying a presence stream: ${error.message}`);
  }

  /** Rules 7 and 9. */
  #setBroken(slot: Slot, broken: boolean): void {
    const before = this.disconnected;
    slot.broken = broken;
    if (this.disconnected === before) return;
    const { deadline, blocks } = this.#lease;
    if (before) this.#reconnectedAt = performance.now();
    deadline.setGrace(broken ? this.graceMs : undefined);
    for (const block of blocks) block.reschedule();
    this.#holdLog(broken);
  }

  /** A logger that blocks must not delay an attachment or the signal. */
  #holdLog(hold: boolean): void {
    this.#quiet?.[Symbol.dispose]();
    this.#quiet = hold && !this.#closed.aborted ? this.#lease.rpc.log.hold() : undefined;
  }

  /** Resolves at the next change of state, or after a time. */
  #change(ms = Infinity): Promise<void> {
    return pause(ms, { signal: this.#changed, background: true });
  }

  #notify(): void {
    const changed = this.#changed;
    this.#changed = new Scope();
    changed.abort(null);
  }
}
