import { CounterService } from "./gen/conclave/v1/counter_pb.js";
import { CounterAdminService } from "./gen/conclave/v1/counteradmin_pb.js";
import { acquire } from "./lease/acquire.js";
import type { Leases } from "./lease/leases.js";
import { inSharedSession, Wait } from "./lease/wait.js";
import { checkOptions, knownOptions } from "./options.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import { checkCount, checkName, optionalInt64, toInt64 } from "./util/arguments.js";

const { method } = CounterService;

export interface AddOptions extends CallOptions {
  /** A result outside the bounds is rejected with the reason `OUT_OF_BOUNDS`. */
  min?: number | bigint;
  max?: number | bigint;
  /** Stop at the bound instead. */
  clamp?: boolean;
}

export interface SetOptions extends CallOptions {
  /** Another current value is rejected with the reason `VALUE_CHANGED`. */
  ifValue?: number | bigint;
}

export interface CounterWaitOptions {
  signal?: AbortSignal;
  /** How long to wait before rejecting with a `BusyError`; 0 does not wait. Default: no limit. */
  timeoutMs?: number;
}

export interface DeleteCountersOptions extends CallOptions {
  /** Delete all counters whose names start with this one's. */
  prefix?: boolean;
  /** Also delete counters that have issued IDs, which then issue them again. It needs `admin`. */
  force?: boolean;
}

/** A 64-bit counter, which starts at 0. */
export class Counter {
  readonly name: string;
  readonly #rpc: Rpc;
  readonly #leases: Leases;

  constructor(leases: Leases, name: string) {
    this.name = checkName("the name of a counter", name);
    this.#rpc = leases.rpc;
    this.#leases = leases;
  }

  async get(options: CallOptions = {}): Promise<bigint> {
    checkOptions("counter.get", options, knownOptions.call);
    const { counter } = await this.#rpc.call(method.getCounter, { name: this.name, waiters: 1 }, callOptions(options));
    return counter?.value ?? 0n;
  }

  /** Adds `delta`, which may be negative, and returns the new value. */
  async add(delta: number | bigint = 1, options: AddOptions = {}): Promise<bigint> {
    checkOptions("counter.add", options, knownOptions.add);
    const request = {
      name: this.name,
      delta: toInt64("delta", delta),
      min: optionalInt64("min", options.min),
      max: optionalInt64("max", options.max),
      clamp: options.clamp,
    };
    return (await this.#rpc.call(method.addCounter, request, callOptions(options))).after;
  }

  /** Sets the value, and returns the previous one. */
  async set(value: number | bigint, options: SetOptions = {}): Promise<bigint> {
    checkOptions("counter.set", options, knownOptions.set);
    const ifValue = optionalInt64("ifValue", options.ifValue);
    const request = { name: this.name, value: toInt64("the value", value), ifValue };
    return (await this.#rpc.call(method.setCounter, request, callOptions(options))).before;
  }

  /** Waits until the value is at least `target`, and returns the value that has ended the wait. */
  async wait(target: number | bigint, options: CounterWaitOptions = {}): Promise<bigint> {
    checkOptions("counter.wait", options, knownOptions.call);
    const atLeast = toInt64("the target", target);
    const what = `the value ${atLeast} of counter "${this.name}"`;
    using wait = new Wait(what, {
      ...callOptions(options),
      timeoutMs: options.timeoutMs === 0 ? 1 : options.timeoutMs,
    });
    return await inSharedSession(this.#leases, {}, wait, async (use) => {
      const { lease } = use;
      const { response } = await acquire(lease, {
        method: method.awaitCounter,
        request: { name: this.name, atLeast, leaseId: lease.id, card: lease.card, separate: true, ...wait.begin() },
        what,
        signal: wait.signal,
        blocks: true,
      });
      use.end();
      return response.value;
    });
  }

  /** Deletes the counter or, with `prefix`, many. `kept` counts those that remain because they have issued IDs. */
  async delete(options: DeleteCountersOptions = {}): Promise<{ deleted: number; kept: number }> {
    checkOptions("counter.delete", options, knownOptions.deleteCounters);
    const total = { deleted: 0, kept: 0 };
    const request = { name: this.name, prefix: options.prefix, force: options.force, after: "" };
    do {
      const step = await this.#rpc.call(CounterAdminService.method.deleteCounters, request, callOptions(options));
      total.deleted += Number(step.deleted);
      total.kept += Number(step.kept);
      request.after = step.next;
    } while (request.after !== "");
    return total;
  }

  /** Takes consecutive IDs that are never issued again. */
  async takeIds(count = 1, options: CallOptions = {}): Promise<{ first: bigint; last: bigint }> {
    checkOptions("counter.takeIds", options, knownOptions.call);
    const request = { name: this.name, count: BigInt(checkCount("count", count)) };
    const { first, last } = await this.#rpc.call(method.takeIds, request, callOptions(options));
    return { first, last };
  }
}
