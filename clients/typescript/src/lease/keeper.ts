import { type ConclaveError, createError } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import type { Endpoint } from "../rpc/endpoints.js";
import { Failure, toFailure } from "../rpc/failure.js";
import { onAbort, pause, Scope, type Signal, settles } from "../util/abort.js";
import { inBackground } from "../util/background.js";
import { Backoff } from "../util/backoff.js";
import type { Block } from "./block.js";
import { type Confirmable, confirm, endLost, maxChecked } from "./confirm.js";
import { type Deadline, Stamp } from "./deadline.js";

/** What a keeper needs of its lease. */
export interface Renewable extends Confirmable {
  readonly clusterId: bigint;
  readonly deadline: Deadline;
  readonly lifetime: Signal;
  readonly alive: boolean;
  readonly blocks: Set<Block>;
  readonly presence: { reportedDisconnected(sentAt: number): void } | undefined;
  lose(loss: ConclaveError): void;
  loseIfGone(error: unknown): void;
}

/** Reports whether a response is from another cluster than the grant, which loses the session. */
export function loseIfOtherCluster(lease: Renewable, clusterId: bigint): boolean {
  if (clusterId === 0n || clusterId === lease.clusterId) return false;
  const message = "the session was lost: another cluster responds, such as one restored from a backup";
  lease.lose(createError("SESSION_LOST", message));
  return true;
}

interface Attempt {
  readonly node: Endpoint;
  readonly began: number;
  readonly routine: boolean;
  /** The attempts of its renewal that have no response: now, and when it began. */
  readonly silent: Set<Attempt>;
  readonly earlier: Attempt[];
}

/** Renews a lease until its session ends. */
export class Keeper {
  hasInstances = false;
  /** What the last renewal has reported if `hasInstances` is set; 0 if that is unknown. */
  instancesDigest = 0n;
  readonly #lease: Renewable;
  #timer: NodeJS.Timeout | undefined;
  #round: Promise<void> | undefined;
  /** The namespace's revision at the last renewal; undefined if the node did not report it. */
  #revision: bigint | undefined = 0n;

  constructor(lease: Renewable, granted: Stamp) {
    this.#lease = lease;
    this.#schedule(granted);
    onAbort(lease.lifetime, () => clearTimeout(this.#timer));
  }

  /** Reports whether a renewal may have been committed after the grant of a token. */
  mayFollow(token: bigint): boolean {
    return this.#round !== undefined || this.#revision === undefined || token <= this.#revision;
  }

  /**
   * Renews the lease now. It resolves after a success, or when the session has ended. Nothing waits for a `routine`
   * renewal, so it may share a later commit.
   */
  renew(routine = false): Promise<void> {
    this.#round ??= inBackground(() => this.#run(routine)).finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  /** Triggers renewals, with growing pauses, until the result is disposed. */
  renewEarly(): Disposable {
    const began = performance.now();
    const next = (): NodeJS.Timeout =>
      setTimeout(
        () => {
          void this.renew();
          timer = next();
        },
        Math.max(250, (performance.now() - began) / 20),
      ).unref();
    let timer = next();
    return { [Symbol.dispose]: () => clearTimeout(timer) };
  }

  /** Counts from the response, so that slow responses lower the load that causes them. */
  #schedule(sent: Stamp, tookMs = 0): void {
    const { ttlMs } = this.#lease;
    // The jitter spreads the renewals of sessions that began together.
    const interval = (ttlMs / 3) * (1 - Math.random() / 10) + Math.min(tookMs, ttlMs / 6);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.renew(true), Math.max(1, interval - sent.ageMs)).unref();
  }

  /**
   * Makes attempts until one succeeds. A slow attempt stays open, because the whole cluster may be slow. The client
   * leaves its node only if a later attempt succeeds first: reconnecting would prolong an overload.
   */
  async #run(routine: boolean): Promise<void> {
    const lease = this.#lease;
    const { endpoints, log } = lease.rpc;
    const backoff = new Backoff();
    using _quiet = log.hold();
    using round = new Scope(lease.lifetime);
    const options = { signal: round, background: true };
    const report = (problem: string): void => {
      const level = backoff.failures === endpoints.all.length ? "warn" : "debug";
      log[level](`session ${lease.id}: retrying a renewal, ${Math.round(lease.deadline.leftMs)} ms left: ${problem}`);
    };
    const silent = new Set<Attempt>();
    let last: Attempt | undefined;
    while (lease.alive && !round.aborted) {
      const node = last && silent.size > 0 ? endpoints.after(last.node) : endpoints.current;
      for (const slow of silent) if (slow.node === node) node.reconnectRenewals(slow.began);
      const began = performance.now();
      const current: Attempt = { node, began, routine: routine && !last, silent, earlier: [...silent] };
      last = current;
      silent.add(current);
      const attempt = this.#attempt(current, round).catch((thrown) => {
        silent.delete(current);
        if (round.aborted) return;
        const failure = toFailure(thrown, node.url);
        lease.loseIfGone(failure.error);
        if (failure.failOver) endpoints.failOver(node);
        if (!round.aborted) report(failure.error.message);
      });
      const patienceMs = Math.max((lease.deadline.leftMs * 2) / 3, lease.ttlMs / 20);
      const ended = await settles(attempt, patienceMs, options);
      if (round.aborted) return;
      const delay = Math.min(backoff.next(1), lease.ttlMs / 10);
      if (ended) await pause(delay, options);
      else report(`no response from ${node.url}`);
    }
  }

  async #attempt(attempt: Attempt, round: Scope): Promise<void> {
    const lease = this.#lease;
    const { node, routine, silent } = attempt;
    const method = LeaseService.method.renewLease;
    const sent = new Stamp();
    const sentAt = performance.now();
    const grants = lease.grants.list();
    const listed = grants.slice(0, maxChecked);
    const check = listed.map((grant) => grant.key);
    const fields = { leaseId: lease.id, check, routine, instances: routine && this.hasInstances };
    const request = await lease.rpc.prepare<typeof method.input>(method, fields, {});
    const options = { signal: round, timeoutMs: lease.deadline.leftMs };
    const { message: renewed } = await lease.rpc.attempt(node, method, request.message, options);
    const tookMs = performance.now() - sentAt;
    for (const slow of attempt.earlier) {
      if (!silent.delete(slow)) continue;
      slow.node.reconnect(slow.began);
      lease.rpc.endpoints.failOver(slow.node);
    }
    silent.delete(attempt);
    if (loseIfOtherCluster(lease, renewed.clusterId)) return;
    if (renewed.disconnected) {
      lease.presence?.reportedDisconnected(sentAt);
      throw new Failure(createError("UNAVAILABLE", "the session is disconnected"), { failOver: false });
    }
    if (renewed.checked) await endLost(lease, renewed.checked.lost);
    const unchecked = renewed.checked ? grants.slice(listed.length) : grants;
    await confirm(lease, unchecked, { signal: round });
    if (round.aborted) return;
    lease.deadline.extend(sent);
    for (const block of lease.blocks) block.setAlarm();
    this.#revision = renewed.revision || undefined;
    this.instancesDigest = renewed.instancesDigest;
    if (lease.alive) this.#schedule(sent, tookMs);
    round.abort();
  }
}
