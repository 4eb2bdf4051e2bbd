import { durationMs } from "@bufbuild/protobuf/wkt";
import { same } from "./discovery.js";
import {
  type ExpiredInstance,
  type Instance,
  InstanceStatus,
  type WatchInstancesResponse,
} from "./gen/conclave/v1/registry_pb.js";
import { Weighted } from "./util/weighted.js";

const avoidMs = 5000;
/**
 * An address is stalled if so many requests have had no response, for the margin beyond the usual time. It then gets
 * one request after a pause as long as its silence so far, from `avoidMs` to the maximum.
 */
const stallRequests = 4;
const stallMarginMs = 50;
const maxProbePauseMs = 30_000;
/** Applies until the usual response time is known. */
const firstPatienceMs = 1000;
const wakesPerChoice = 8;

/** A tier is the sum of those of these that apply. Higher ones are better. */
const serving = 1;
const inZone = 2;
const listed = 4;

/** What is known about an address. */
class Peer {
  entries = 0;
  /** Set if its only entry has expired. */
  expired: Entry | undefined;
  avoidedUntil: number | undefined;
  unanswered = 0;
  firstSent = 0;
  lastSent = 0;

  reset(avoidedUntil?: number): void {
    this.avoidedUntil = avoidedUntil;
    this.unanswered = 0;
  }

  /** Whether it gets requests only if no other address can. */
  suspended(now: number, patienceMs: number): boolean {
    if (now < (this.avoidedUntil ?? now)) return true;
    if (this.unanswered < stallRequests || now - this.firstSent < patienceMs) return false;
    return now - this.lastSent < Math.min(Math.max(this.lastSent - this.firstSent, avoidMs), maxProbePauseMs);
  }
}

class Entry {
  readonly instance: Instance;
  readonly peer: Peer;
  readonly weight: number;
  tier = -1;
  /** Finite if it has expired. */
  until = Infinity;
  /** Undefined if it is not usable, or was removed. */
  home: Weighted<Entry> | undefined;
  index = 0;

  constructor(instance: Instance, peer: Peer) {
    this.instance = instance;
    this.peer = peer;
    this.weight = instance.weight;
  }

  move(home: Weighted<Entry> | undefined): void {
    this.home?.remove(this);
    this.home = home;
    home?.add(this);
  }
}

const tiers = (): Weighted<Entry>[] => Array.from({ length: 2 * listed }, () => new Weighted());

/**
 * The instances of one service, by the rules of "Balancers" in docs/contributing/client-protocol.md. The time of a
 * change or a choice does not depend on their number.
 */
export class InstancePool {
  readonly #zone: string;
  readonly #where: readonly (readonly [string, string])[];
  readonly #entries = new Map<string, Entry>();
  readonly #peers = new Map<string, Peer>();
  /** A usable entry is active or, once it was drawn while suspended, resting and in `#waking`. */
  readonly #active = tiers();
  readonly #resting = tiers();
  readonly #waking: Entry[] = [];
  /** Oldest first. */
  readonly #expiring: Entry[] = [];
  #listed = 0;
  /** The time of a response. */
  #usualMs: number | undefined;
  #patienceMs = firstPatienceMs;

  constructor(zone: string, where: readonly (readonly [string, string])[]) {
    this.#zone = zone;
    this.#where = where;
  }

  /** Whether an instance that has not expired is usable. */
  get hasListed(): boolean {
    return this.#listed > 0;
  }

  apply({ snapshot, changes, expired }: WatchInstancesResponse, now: number): void {
    const gone = new Set(snapshot ? this.#entries.keys() : []);
    for (const { instance, removed } of changes) {
      if (!instance) continue;
      const former = this.#peers.get(instance.address)?.expired;
      if (former && former.instance.id !== instance.id) this.#remove(former); // its address has been reused
      if (removed) {
        gone.add(instance.id);
      } else {
        gone.delete(instance.id);
        this.#put(instance);
      }
    }
    for (const told of expired) {
      const entry = this.#entries.get(told.id);
      if (entry && gone.delete(told.id)) this.#expire(entry, told, now);
    }
    for (const id of gone) {
      const entry = this.#entries.get(id);
      // A node that has restarted no longer knows the instances that had expired.
      if (entry?.until === Infinity || !snapshot) this.#remove(entry);
    }
    for (let oldest = this.#expiring[0]; oldest && (!oldest.home || oldest.until <= now); oldest = this.#expiring[0]) {
      this.#expiring.shift();
      if (oldest.home) this.#remove(oldest);
    }
  }

  #put(instance: Instance): void {
    const { id, address, status, zone, metadata } = instance;
    const old = this.#entries.get(id);
    if (old?.until === Infinity && same(instance, old.instance)) return; // a snapshot repeats it
    this.#remove(old);
    const peer = this.#peers.get(address) ?? new Peer();
    const entry = new Entry(instance, peer);
    this.#peers.set(address, peer);
    this.#entries.set(id, entry);
    peer.entries++;
    peer.reset(); // it may have been restarted
    if (instance.weight === 0 || (status !== InstanceStatus.SERVING && status !== InstanceStatus.WARNING)) return;
    if (this.#where.some(([name, value]) => (metadata[name] ?? "") !== value)) return;
    const preferred = this.#zone === "" || this.#zone === zone;
    entry.tier = listed + (preferred ? inZone : 0) + (status === InstanceStatus.SERVING ? serving : 0);
    entry.move(this.#active[entry.tier]);
    this.#listed++;
  }

  /** Keeps a removed instance as a fallback, unless it was not usable or its address has another one. */
  #expire(entry: Entry, { address, usableFor }: ExpiredInstance, now: number): void {
    if (!entry.home || entry.peer.entries > 1 || entry.instance.address !== address || !usableFor) {
      this.#remove(entry);
    } else if (entry.until === Infinity) {
      entry.tier -= listed;
      entry.until = now + durationMs(usableFor);
      entry.peer.expired = entry;
      entry.move(this.#active[entry.tier]);
      this.#listed--;
      this.#expiring.push(entry);
    }
  }

  #remove(entry: Entry | undefined): void {
    if (!entry) return;
    this.#entries.delete(entry.instance.id);
    entry.move(undefined);
    if (entry.tier >= listed) this.#listed--;
    if (--entry.peer.entries === 0) this.#peers.delete(entry.instance.address);
  }

  /** Draws an eligible instance of the best tier by weight. A suspended one comes after all others. */
  choose(now: number, eligible: (instance: Instance) => boolean): Instance | undefined {
    this.#wake(now);
    const lowest = this.hasListed ? listed : 0;
    for (const homes of [this.#active, this.#resting]) {
      for (let tier = lowest + listed - 1; tier >= lowest; tier--) {
        const entry = this.#draw(homes[tier] as Weighted<Entry>, now, eligible);
        if (entry) return entry.instance;
      }
    }
    return undefined;
  }

  /** Makes the resting entries active that are no longer suspended, a few at a time. */
  #wake(now: number): void {
    for (let left = Math.min(this.#waking.length, wakesPerChoice); left > 0; left--) {
      const entry = this.#waking.shift() as Entry;
      if (entry.home !== this.#resting[entry.tier]) continue; // it was removed, or has expired
      if (entry.peer.suspended(now, this.#patienceMs)) this.#waking.push(entry);
      else entry.move(this.#active[entry.tier]);
    }
  }

  /** Takes the entries that it cannot return out of the set, so that it draws none of them twice. */
  #draw(home: Weighted<Entry>, now: number, eligible: (instance: Instance) => boolean): Entry | undefined {
    const skipped: Entry[] = [];
    try {
      for (let entry = home.draw(); entry; entry = home.draw()) {
        if (entry.until <= now) {
          this.#remove(entry);
        } else if (home === this.#active[entry.tier] && entry.peer.suspended(now, this.#patienceMs)) {
          entry.move(this.#resting[entry.tier]);
          this.#waking.push(entry);
        } else if (eligible(entry.instance)) {
          return entry;
        } else {
          skipped.push(entry);
          entry.move(undefined);
        }
      }
      return undefined;
    } finally {
      for (const entry of skipped) entry.move(home);
    }
  }

  /** Records a request. It is unanswered until the next response, also after its caller has given up. */
  sent(address: string, now: number): void {
    const peer = this.#peers.get(address);
    if (!peer) return;
    if (peer.avoidedUntil !== undefined) peer.avoidedUntil = now + avoidMs; // only this one finds out if it is back
    if (peer.unanswered++ === 0) peer.firstSent = now;
    peer.lastSent = now;
  }

  /** Undoes `sent` for a request that has failed otherwise than by a timeout or a cancellation. */
  withdraw(address: string): void {
    const peer = this.#peers.get(address);
    if (peer?.unanswered) peer.unanswered--;
  }

  responded(address: string, tookMs: number): void {
    this.#peers.get(address)?.reset();
    // A moving average, on which a few slow responses have little effect.
    if (this.#usualMs === undefined) this.#usualMs = Math.min(tookMs, maxProbePauseMs);
    else this.#usualMs += (Math.min(tookMs, 2 * this.#patienceMs) - this.#usualMs) / 8;
    this.#patienceMs = this.#usualMs + stallMarginMs;
  }

  /** Records a failed connection, and reports whether the address was reachable before. */
  failed(address: string, now: number): boolean {
    const peer = this.#peers.get(address);
    if (!peer) return false;
    const first = peer.avoidedUntil === undefined;
    peer.reset(now + avoidMs);
    this.#remove(peer.expired);
    return first;
  }
}
