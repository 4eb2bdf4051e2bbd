import { hostname } from "node:os";
import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { type ConclaveError, createError, hasReason } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import { Attempts } from "../rpc/attempts.js";
import type { Limits, Rpc } from "../rpc/rpc.js";
import { onAbort, pause, Scope, settles } from "../util/abort.js";
import { checkMs } from "../util/arguments.js";
import { inBackground } from "../util/background.js";
import { Backoff } from "../util/backoff.js";
import { stopWaitMs } from "./block.js";
import { Stamp } from "./deadline.js";
import { type Card, Lease } from "./lease.js";
import { Pool } from "./pool.js";
import { checkSettings, type LeaseSettings } from "./settings.js";

/** How much too early a timer can fire. */
const timerErrorMs = 2;
/** How long closing the client waits for tasks that return jobs or tokens. A worker first waits for its handlers. */
const taskWaitMs = stopWaitMs + 1000;
/** How long it waits for handlers. One of them may be the caller, which must return before it is abandoned. */
const handlerWaitMs = stopWaitMs - 500;

/** The leases of a client. */
export class Leases {
  readonly rpc: Rpc;
  /** For locks and terms. */
  readonly holders: Pool = new Pool(this);
  /** Registrations give up a session whenever they are in doubt, so they share none with locks. */
  readonly instances: Pool = new Pool(this);
  readonly #card: Card;
  readonly #releaseOnDisconnectMs: number | undefined;
  readonly #open = new Set<Lease>();
  readonly #tasks = new Set<Promise<unknown>>();
  readonly #closing = new Set<Promise<unknown>>();
  /** The revocations, including those that wait for a block. */
  readonly #revocations = new Set<Promise<unknown>>();

  constructor(rpc: Rpc, identity: string, releaseOnDisconnectMs?: number) {
    this.rpc = rpc;
    this.#releaseOnDisconnectMs = releaseOnDisconnectMs;
    this.#card = { identity, host: hostname(), pid: BigInt(process.pid) };
  }

  get identity(): string {
    return this.#card.identity;
  }

  /** Validates the options of a session, and fills in the defaults. */
  settings(options: Partial<LeaseSettings>, defaultTtlMs?: number): LeaseSettings {
    return checkSettings(options.ttlMs ?? defaultTtlMs, options.releaseOnDisconnectMs ?? this.#releaseOnDisconnectMs);
  }

  /** Opens a new session. */
  async open(settings: LeaseSettings, { signal, timeoutMs = this.rpc.timeoutMs }: Limits): Promise<Lease> {
    const { ttlMs } = settings;
    if (this.rpc.watchdog) {
      using scope = new Scope(signal, this.rpc.closing);
      await this.rpc.watchdog.ready(scope);
    }
    const deadline = performance.now() + checkMs("timeoutMs", timeoutMs, 1);
    const left = (): number => Math.max(1, deadline - performance.now());
    for (const backoff = new Backoff(); ; await pause(backoff.next(), { signal })) {
      const sent = new Stamp();
      const lease = await this.#grant(settings, sent, { signal, timeoutMs: left() });
      const fresh = sent.ageMs <= ttlMs / 10 || (await settles(lease.keeper.renew(), left(), { signal }));
      const { presence } = lease;
      const ready = fresh && (!presence || (await inBackground(() => presence.attach(left(), signal))));
      if (ready && lease.alive && !this.rpc.closing.aborted) return lease;
      void this.discard(lease);
      signal?.throwIfAborted();
      this.rpc.closing.throwIfAborted();
      const [problem, advice] =
        fresh && presence
          ? [
              `the streams for releaseOnDisconnectMs were not attached (${presence.problem})`,
              "check that no proxy buffers responses",
            ]
          : [`the cluster responds too slowly for a session with a TTL of ${ttlMs} ms`, "raise ttlMs"];
      if (left() <= timerErrorMs) throw createError("UNAVAILABLE", `${problem}; ${advice}`);
      this.rpc.log.warn(`${problem}; opening another`);
    }
  }

  /** Closes a session. Closing the client waits for that. It never rejects. */
  discard(lease: Lease, reason?: unknown): Promise<void> {
    const closed = lease.close(reason);
    void track(this.#revocations, Promise.resolve(lease.disposed));
    return track(this.#closing, closed);
  }

  /** Makes closing the client wait briefly for a task that cleans up when `rpc.closing` aborts. */
  delayClose<T>(task: Promise<T>): Promise<T> {
    return track(this.#tasks, task);
  }

  /** Closes all sessions, and then the connections. That continues in the background while a handler runs. */
  async close(): Promise<void> {
    const closed = this.#close();
    const handling = (): boolean => [...this.#open].some((lease) => [...lease.blocks].some((block) => block.isJob));
    if (handling() && !(await settles(closed, handlerWaitMs)) && handling()) return;
    await closed;
  }

  async #close(): Promise<void> {
    const { rpc } = this;
    // Workers signal their own handlers, and need their sessions to return the jobs.
    for (const lease of [...this.#open]) {
      if ([...lease.blocks].some((block) => !block.isJob)) void this.discard(lease, rpc.closing.reason);
    }
    await settles(Promise.allSettled(this.#tasks), taskWaitMs);
    for (const lease of [...this.#open]) void this.discard(lease, rpc.closing.reason);
    await Promise.all(this.#closing);
    if (this.#revocations.size === 0) return rpc.stop();
    rpc.log.flush();
    void Promise.all(this.#revocations).then(() => rpc.stop());
  }

  async #grant({ ttlMs, releaseOnDisconnectMs }: LeaseSettings, sent: Stamp, options: Limits): Promise<Lease> {
    const card = this.#card;
    const request = { ttl: durationFromMs(ttlMs), card };
    // An unknown outcome is not reported, because an unused lease expires by itself.
    const attempts = new Attempts("none");
    const granted = await this.rpc.call(LeaseService.method.grantLease, request, { ...options, attempts });
    if (!granted.ttl || granted.leaseId === 0n) throw createError("INTERNAL", "the response has no valid lease");
    const grantedMs = durationMs(granted.ttl);
    const lease = inBackground(
      () =>
        new Lease(this.rpc, {
          id: granted.leaseId,
          clusterId: granted.clusterId,
          ttlMs: Math.min(ttlMs, grantedMs),
          releaseOnDisconnectMs,
          card,
          sent,
        }),
    );
    this.#open.add(lease);
    onAbort(lease.validity, () => void lease.blocksEnded().then(() => this.#open.delete(lease)));
    return lease;
  }
}

function track<T>(pending: Set<Promise<unknown>>, task: Promise<T>): Promise<T> {
  const forget = (): void => void pending.delete(task);
  pending.add(task);
  task.then(forget, forget);
  return task;
}

/** Reports whether a session was closed by the application, rather than lost. */
export function wasClosed(reason: unknown): reason is ConclaveError {
  return hasReason(reason, "CLOSED", "SESSION_CLOSED");
}
