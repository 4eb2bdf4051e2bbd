import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type Instance, type Status, toInstance, toStatus } from "./discovery.js";
import { type ConclaveError, createError, hasReason, isTransient, messageOf } from "./errors.js";
import { LeaseService } from "./gen/conclave/v1/lease_pb.js";
import { type InstanceSchema, RegistryService, type UpdateInstanceResponse } from "./gen/conclave/v1/registry_pb.js";
import { type Check, keepChecked, toCheck } from "./health.js";
import { giveUp } from "./lease/acquire.js";
import type { Lease } from "./lease/lease.js";
import type { Leases } from "./lease/leases.js";
import type { Use } from "./lease/pool.js";
import type { LeaseSettings } from "./lease/settings.js";
import { checkOptions, knownOptions } from "./options.js";
import { type CallOptions, callOptions } from "./rpc/rpc.js";
import type { SessionOptions } from "./session.js";
import { pause, Scope, settles } from "./util/abort.js";
import { checkMs, checkName, checkString, defined } from "./util/arguments.js";
import { inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";

const { method } = RegistryService;

type InstanceInit = MessageInitShape<typeof InstanceSchema>;

/** How many sessions of failed attempts are remembered as possible owners of the instance. */
const maxFailed = 8;
const maxProblem = 1024;
/** How long removing an instance may take. Otherwise, it expires. */
const removeTimeoutMs = 3000;

export interface InstanceUpdate {
  /** Default: `serving`. */
  status?: Status;
  /** The relative share of the traffic. Default: 1. */
  weight?: number;
  /** In an update, these entries are merged, and an empty value removes its entry. */
  metadata?: Record<string, string>;
}

/** `signal` and `timeoutMs` apply only to the first registration. */
export interface RegisterOptions extends InstanceUpdate, SessionOptions, CallOptions {
  /** Unique within the service. Default: the host name with a random suffix. */
  id?: string;
  zone?: string;
  /**
   * A health check. The instance is `starting` until it passes, and `down` after two consecutive failures or one
   * timeout. A blocked event loop cannot report that, so `ttlMs` is then by default twice `checkEveryMs`, from 2 to
   * 10 s.
   */
  check?: Check;
  /** The interval and the timeout of the check. Default: 5 s. */
  checkEveryMs?: number;
  /** The CA of an https check, as PEM data. */
  checkCa?: string | Buffer;
  /**
   * Resolves at once. The instance is registered as soon as the cluster is reachable and the `id` is free, so
   * processes that share an address can share one `id`.
   */
  background?: boolean;
}

/** An instance that stays registered, also across outages, until it is closed. It keeps the process alive. */
export class Registration implements AsyncDisposable {
  readonly service: string;
  readonly id: string;
  /** Aborts when the registration is closed, is removed by another client, or cannot be restored. */
  readonly signal: AbortSignal;
  readonly #leases: Leases;
  readonly #settings: LeaseSettings;
  readonly #scope: Scope;
  /** The last known state, which is registered again after an outage. */
  #instance: Instance;
  #revision = 0n;
  /** The error of the health check, while that says `down`. */
  #problem = "";
  /** Its use of the session of the last registration. */
  #use: Use | undefined;
  /** The use of a session that waits for another process to give up the ID. */
  #standby: Use | undefined;
  /** Settles after the updates and health reports so far. They run in turn, so none overwrites a drain. */
  #turn: Promise<unknown> = Promise.resolve();
  /** The sessions that may own the instance, oldest first. */
  #former: bigint[] = [];
  #kept: Promise<void> | undefined;
  /** Settles when the instance has been registered again. */
  #restored: Promise<void> | undefined;

  private constructor(leases: Leases, instance: Instance, settings: LeaseSettings) {
    this.service = instance.service;
    this.id = instance.id;
    this.#leases = leases;
    this.#settings = settings;
    this.#instance = instance;
    this.#scope = new Scope(leases.rpc.closing);
    this.signal = this.#scope.signal;
  }

  /** Use the client's `register`. */
  static async open(leases: Leases, service: string, address: string, options: RegisterOptions): Promise<Registration> {
    const check = toCheck(options.check, address, options.checkCa);
    const everyMs = checkMs("checkEveryMs", options.checkEveryMs ?? 5000, 1, 86_400_000);
    const settings = leases.settings(options, check && Math.min(Math.max(2 * everyMs, 2000), 10_000));
    const { status = "serving" } = options;
    toStatus(status); // rejects other values
    leases.rpc.closing.throwIfAborted();
    const instance = {
      service: checkName("the name of a service", service),
      id: checkName("id", options.id ?? `${hostname()}-${randomBytes(4).toString("hex")}`),
      address: checkString("the address", address),
      status: check && status === "serving" ? "starting" : status,
      weight: options.weight ?? 1,
      zone: options.zone ?? "",
      metadata: defined(options.metadata),
    };
    const registration = new Registration(leases, instance, settings);
    try {
      if (!options.background) await registration.#register(callOptions(options));
    } catch (error) {
      registration.#standby?.end();
      registration.#scope[Symbol.dispose]();
      throw error;
    }
    inBackground(() => {
      registration.#kept = registration.#keep();
      if (!check) return;
      void keepChecked(check, everyMs, registration.#scope, (...args) =>
        registration.#inTurn((earlier) => earlier.then(() => registration.#reportHealth(...args))),
      );
    });
    return registration;
  }

  /** Whether this process has the instance in the registry now. */
  get registered(): boolean {
    return !this.#scope.aborted && this.#lease?.alive === true;
  }

  /** Changes the instance. During an outage, it waits for the new registration. */
  async update(changes: InstanceUpdate, options: CallOptions = {}): Promise<Instance> {
    checkOptions("an instance update", changes, knownOptions.update);
    checkOptions("update", options, knownOptions.call);
    const { signal, timeoutMs = this.#leases.rpc.timeoutMs } = options;
    return this.#inTurn(async (earlier) => {
      if (this.#lease) await settles(Promise.all([this.#restored, earlier]), timeoutMs, { signal });
      this.signal.throwIfAborted();
      signal?.throwIfAborted();
      if (!this.#lease) this.#change(changes);
      else if (this.#lease.alive) await this.#update(this.#lease, changes, { signal, timeoutMs });
      else throw createError("UNAVAILABLE", `${this.#description} has not been registered again yet`);
      return structuredClone(this.#instance);
    });
  }

  /** Tells clients to send no new requests. Close the registration once the open ones are done. */
  async drain(options: CallOptions = {}): Promise<void> {
    // Even if the update fails, the instance must not return as serving.
    this.#instance = { ...this.#instance, status: "draining" };
    await this.update({ status: "draining" }, options);
  }

  /** Removes the instance. If the cluster is unreachable, that takes up to the TTL. */
  async close(): Promise<void> {
    this.#scope.abort(createError("RELEASED", `${this.#description} was deregistered`));
    await this.#kept;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #lease(): Lease | undefined {
    return this.#use?.lease;
  }

  get #description(): string {
    return `instance "${this.id}" of service "${this.service}"`;
  }

  #inTurn<T>(run: (earlier: Promise<unknown>) => Promise<T>): Promise<T> {
    const earlier = this.#turn;
    const result = run(earlier);
    this.#turn = Promise.allSettled([earlier, result]).then(() => {});
    return result;
  }

  /** Changes what will be registered next. */
  #change({ status = this.#instance.status, weight = this.#instance.weight, metadata }: InstanceUpdate): void {
    toStatus(status); // rejects other values
    const entries = Object.entries({ ...this.#instance.metadata, ...defined(metadata) }).filter(
      ([, value]) => value !== "",
    );
    this.#instance = { ...this.#instance, status, weight, metadata: Object.fromEntries(entries) };
  }

  /** Sets the status that follows from a check, unless the instance drains. It never rejects. */
  async #reportHealth(status: Status, problem: string): Promise<void> {
    this.#problem = problem.slice(0, maxProblem);
    if (this.#scope.aborted || this.#instance.status === status || this.#instance.status === "draining") return;
    const { log } = this.#leases.rpc;
    if (problem) log.warn(`${this.#description} is down, because its health check fails: ${problem}`);
    else log.debug(`${this.#description} is serving, because its health check passes`);
    if (!this.#lease?.alive) return this.#change({ status });
    const { signal } = this;
    await this.#update(this.#lease, { status }, { signal }).catch((error) => {
      if (!signal.aborted) log.warn(`the status of ${this.#description} is stale: ${messageOf(error)}`);
    });
  }

  async #register(options: CallOptions): Promise<void> {
    const standby = this.#standby;
    this.#standby = undefined;
    this.#use?.end(); // its session is lost
    const register = (use: Use): Promise<ConclaveError | undefined> => this.#registerIn(use, options);
    if (!standby?.lease.alive) standby?.end();
    const taken = standby?.lease.alive
      ? await register(standby)
      : await this.#leases.instances.use(this.#settings, this.#description, options, register);
    if (taken) throw taken;
  }

  /** If another process has the ID, it keeps the session for the next attempt, and returns the rejection. */
  async #registerIn(use: Use, options: CallOptions): Promise<ConclaveError | undefined> {
    const { lease } = use;
    let listed = false;
    try {
      const { timeoutMs = lease.rpc.timeoutMs, signal } = options;
      // The instance may change while a request is open.
      for (let sent: Instance | undefined; sent !== this.#instance; ) {
        sent = this.#instance;
        // In a registration, the weight 0 means 1, so such an instance must not serve before the update.
        const status = toStatus(sent.weight === 0 ? "starting" : sent.status);
        const instance = { ...sent, status, leaseId: lease.id, card: lease.card };
        this.#revision = await this.#takeOver(lease, instance, { signal, timeoutMs });
        listed = true;
        if (instance.weight === 0) {
          const request = { service: this.service, id: this.id, leaseId: lease.id, weight: 0 };
          await lease.call(method.updateInstance, { ...request, status: toStatus(sent.status) }, { signal, timeoutMs });
        }
      }
      this.#use = use;
      this.#former = [lease.id];
      return undefined;
    } catch (error) {
      if (hasReason(error, "INSTANCE_EXISTS")) {
        this.#former = [];
        this.#standby = use;
        return error;
      }
      if (!this.#former.includes(lease.id)) this.#former.push(lease.id);
      if (this.#former.length > 1 + maxFailed) this.#former.splice(1, 1); // the first one is the last known owner
      const unknown = hasReason(error, "OUTCOME_UNKNOWN");
      if (listed || unknown) await this.#remove(use, unknown ? error : undefined);
      else use.end(error);
      throw options.signal?.aborted ? options.signal.reason : error;
    }
  }

  /**
   * Removes the instance, and leaves its session. If the instance may remain or be in transit, as after `doubt`, the
   * session is left to expire, and its other registrations move to a new one. It never rejects.
   */
  async #remove(use: Use, doubt?: unknown): Promise<void> {
    const { lease } = use;
    if ((lease.alive && use.alone) || lease.rpc.closing.aborted) {
      await this.#leases.discard(lease);
    } else if (lease.alive) {
      const request = { service: this.service, id: this.id, leaseId: lease.id };
      await lease.call(method.deregisterInstance, request, { timeoutMs: removeTimeoutMs }).catch((error) => {
        if (!hasReason(error, "INSTANCE_NOT_FOUND", "INSTANCE_EXISTS")) doubt = error;
      });
      if (doubt) giveUp(lease, `${this.#description} could not be removed`, doubt);
    }
    use.end();
  }

  async #update(lease: Lease, { status, weight, metadata }: InstanceUpdate, options: CallOptions): Promise<void> {
    const request = { service: this.service, id: this.id, leaseId: lease.id, weight, metadata: defined(metadata) };
    const send = (checkError: string): Promise<UpdateInstanceResponse> =>
      lease.call(method.updateInstance, { ...request, status: toStatus(status), checkError }, options);
    const problem = this.#problem;
    const { instance } = await send(problem).catch((error) => {
      if (problem && hasReason(error, "INVALID_ARGUMENT")) return send(""); // a node that rejects it gets the rest
      throw error;
    });
    if (!instance || instance.modRevision <= this.#revision) return;
    this.#revision = instance.modRevision;
    this.#instance = toInstance(instance);
  }

  /** Keeps the instance registered until the registration ends, and then removes it. It never rejects. */
  async #keep(): Promise<void> {
    using scope = this.#scope;
    try {
      while (!scope.aborted) {
        if (this.#lease) await this.#monitor(this.#lease);
        this.#restored = this.#restore();
        await this.#restored;
      }
    } catch (error) {
      const state = this.#use ? "is no longer registered" : "cannot be registered";
      if (!scope.aborted) this.#leases.rpc.log.warn(`${this.#description} ${state}: ${messageOf(error)}`);
      scope.abort(error);
    }
    if (this.#use) await this.#remove(this.#use);
    this.#standby?.end();
  }

  /** Resolves when the session or the registration ends. It rejects if another client removes the instance. */
  async #monitor(lease: Lease): Promise<void> {
    using scope = new Scope(this.signal, lease.lifetime);
    const { signal } = scope;
    let seen = 0n;
    lease.keeper.hasInstances = true;
    // An empty update changes nothing, and unlike a watch it needs no read permission.
    const removed = async (): Promise<boolean> => {
      const digest = lease.keeper.instancesDigest;
      if (digest !== 0n && digest === seen && !this.#problem) return false;
      try {
        await this.#update(lease, {}, { signal });
        seen = digest;
        return false;
      } catch (error) {
        if (!hasReason(error, "INSTANCE_NOT_FOUND", "INSTANCE_EXISTS")) throw error;
        await lease.call(LeaseService.method.getLease, { leaseId: lease.id }, { signal }); // it may have expired
        return true;
      }
    };
    for (;;) {
      await pause(this.#settings.ttlMs / 3, { signal });
      const lost = await removed().catch((error) => {
        if (!signal.aborted) lease.rpc.log.warn(`checking ${this.#description} failed, retrying: ${messageOf(error)}`);
      });
      if (signal.aborted) return;
      if (lost) throw createError("LOST", `another client has deregistered ${this.#description}`);
    }
  }

  /** Registers the instance, even if a lost session still owns it, and returns the revision. That session is left to expire. */
  async #takeOver(lease: Lease, instance: InstanceInit, options: CallOptions): Promise<bigint> {
    return (await lease.call(method.registerInstance, { instance, formerLeaseIds: this.#former }, options)).revision;
  }

  async #restore(): Promise<void> {
    const { signal } = this;
    const { log } = this.#leases.rpc;
    const backoff = new Backoff();
    for (; !signal.aborted; await pause(this.#standby ? this.#settings.ttlMs / 3 : backoff.next(), { signal })) {
      try {
        return await this.#register({ signal });
      } catch (error) {
        if (signal.aborted) return;
        if (!isTransient(error) && !hasReason(error, "INSTANCE_EXISTS")) throw error;
        const message = `registering ${this.#description} failed, retrying: ${messageOf(error)}`;
        if (this.#standby && !this.#lease) log.debug(message);
        else log.warn(message);
      }
    }
  }
}
