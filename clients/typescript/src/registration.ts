import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { type Instance, type Status, toInstance, toStatus } from "./discovery.js";
import { createError, hasReason, isTransient, messageOf } from "./errors.js";
import { LeaseService } from "./gen/conclave/v1/lease_pb.js";
import { RegistryService } from "./gen/conclave/v1/registry_pb.js";
import type { Lease } from "./lease/lease.js";
import { checkTtl, type Leases } from "./lease/leases.js";
import { knownOptions } from "./options.js";
import { type CallOptions, callOptions } from "./rpc/rpc.js";
import type { SessionOptions } from "./session.js";
import { pause, Scope, settles } from "./util/abort.js";
import { checkName, checkString } from "./util/arguments.js";
import { Backoff } from "./util/backoff.js";

const { method } = RegistryService;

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
}

/** An instance that stays registered, also across outages, until it is closed. It keeps the process alive. */
export class Registration implements AsyncDisposable {
  readonly service: string;
  readonly id: string;
  /** Aborts when the registration is closed, is removed by another client, or cannot be restored. */
  readonly signal: AbortSignal;
  readonly #leases: Leases;
  readonly #ttlMs: number;
  readonly #scope: Scope;
  /** The last known state, which is registered again after an outage. */
  #instance: Instance;
  #revision = 0n;
  #lease!: Lease;
  /** The sessions that may own the instance. */
  readonly #former = new Set<bigint>();
  #kept: Promise<void> | undefined;
  /** Settles when the instance has been registered again. */
  #restored: Promise<void> | undefined;

  private constructor(leases: Leases, instance: Instance, ttlMs: number) {
    this.service = instance.service;
    this.id = instance.id;
    this.#leases = leases;
    this.#ttlMs = ttlMs;
    this.#instance = instance;
    this.#scope = new Scope(leases.rpc.closing);
    this.signal = this.#scope.signal;
  }

  /** Use the client's `register`. */
  static async open(leases: Leases, service: string, address: string, options: RegisterOptions): Promise<Registration> {
    const instance = {
      service: checkName("the name of a service", service),
      id: checkName("id", options.id ?? `${hostname()}-${randomBytes(4).toString("hex")}`),
      address: checkString("the address", address),
      status: options.status ?? "serving",
      weight: options.weight ?? 1,
      zone: options.zone ?? "",
      metadata: options.metadata ?? {},
    };
    const registration = new Registration(leases, instance, checkTtl(options.ttlMs));
    try {
      await registration.#register(callOptions(options));
    } catch (error) {
      registration.#scope[Symbol.dispose]();
      throw error;
    }
    registration.#kept = registration.#keep();
    return registration;
  }

  /** Changes the instance. During an outage, it waits for the new registration. */
  async update(changes: InstanceUpdate, options: CallOptions = {}): Promise<Instance> {
    this.#leases.rpc.options.check("an instance update", changes, knownOptions.update);
    this.#leases.rpc.options.check("update", options, knownOptions.call);
    const { signal, timeoutMs = this.#leases.rpc.timeoutMs } = options;
    if (this.#restored) await settles(this.#restored, timeoutMs, { signal });
    this.signal.throwIfAborted();
    signal?.throwIfAborted();
    if (!this.#lease.alive) throw createError("UNAVAILABLE", `${this.#description} has not been registered again yet`);
    await this.#update(changes, { signal, timeoutMs });
    return structuredClone(this.#instance);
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

  get #description(): string {
    return `instance "${this.id}" of service "${this.service}"`;
  }

  async #register(options: CallOptions): Promise<void> {
    const status = toStatus(this.#instance.status);
    const lease = await this.#leases.open(this.#ttlMs, options);
    this.#former.add(lease.id);
    try {
      const { timeoutMs = lease.rpc.timeoutMs, signal } = options;
      const instance = { ...this.#instance, status, leaseId: lease.id, card: lease.card };
      const { revision } = await lease.call(method.registerInstance, { instance }, { signal, timeoutMs });
      // In a registration, the weight 0 means 1.
      if (instance.weight === 0) {
        const request = { service: this.service, id: this.id, leaseId: lease.id, weight: 0 };
        await lease.call(method.updateInstance, request, { signal, timeoutMs });
      }
      this.#revision = revision;
      this.#lease = lease;
    } catch (error) {
      await this.#leases.discard(lease);
      throw options.signal?.aborted ? options.signal.reason : error;
    }
  }

  async #update({ status, weight, metadata }: InstanceUpdate, options: CallOptions): Promise<void> {
    const lease = this.#lease;
    const request = { service: this.service, id: this.id, leaseId: lease.id, weight, metadata };
    const { instance } = await lease.call(method.updateInstance, { ...request, status: toStatus(status) }, options);
    if (!instance || instance.modRevision <= this.#revision) return;
    this.#revision = instance.modRevision;
    this.#instance = toInstance(instance);
  }

  /** Keeps the instance registered until the registration ends, and then removes it. It never rejects. */
  async #keep(): Promise<void> {
    using scope = this.#scope;
    try {
      while (!scope.aborted) {
        await this.#monitor();
        this.#restored = this.#restore();
        await this.#restored;
      }
    } catch (error) {
      if (!scope.aborted)
        this.#leases.rpc.log.warn(`${this.#description} is no longer registered: ${messageOf(error)}`);
      scope.abort(error);
    }
    await this.#leases.discard(this.#lease);
  }

  /** Resolves when the session or the registration ends. It rejects if another client removes the instance. */
  async #monitor(): Promise<void> {
    const lease = this.#lease;
    using scope = new Scope(this.signal, lease.lifetime);
    const { signal } = scope;
    // An empty update changes nothing, and unlike a watch it needs no read permission.
    const removed = async (): Promise<boolean> => {
      try {
        await this.#update({}, { signal });
        return false;
      } catch (error) {
        if (!hasReason(error, "INSTANCE_NOT_FOUND", "INSTANCE_EXISTS")) throw error;
        await lease.call(LeaseService.method.getLease, { leaseId: lease.id }, { signal }); // it may have expired
        return true;
      }
    };
    for (;;) {
      await pause(this.#ttlMs / 3, { signal });
      const lost = await removed().catch((error) => {
        if (!signal.aborted) lease.rpc.log.warn(`checking ${this.#description} failed, retrying: ${messageOf(error)}`);
      });
      if (signal.aborted) return;
      if (lost) throw createError("LOST", `another client has deregistered ${this.#description}`);
    }
  }

  /** Removes the instance if a lost session still owns it. That session itself is left to expire. */
  async #removeFormer(options: CallOptions): Promise<void> {
    for (const leaseId of this.#former) {
      const request = { service: this.service, id: this.id, leaseId };
      await this.#leases.rpc.call(method.deregisterInstance, request, options).catch((error) => {
        if (!hasReason(error, "INSTANCE_NOT_FOUND", "INSTANCE_EXISTS", "LEASE_NOT_FOUND", "NOT_OWNER")) throw error;
      });
      this.#former.delete(leaseId);
    }
  }

  async #restore(): Promise<void> {
    const { signal } = this;
    for (const backoff = new Backoff(); !signal.aborted; await pause(backoff.next(), { signal })) {
      try {
        await this.#removeFormer({ signal });
        return await this.#register({ signal });
      } catch (error) {
        if (signal.aborted) return;
        if (!isTransient(error) && !hasReason(error, "INSTANCE_EXISTS")) throw error;
        this.#leases.rpc.log.warn(`registering ${this.#description} again failed, retrying: ${messageOf(error)}`);
      }
    }
  }
}
