import { CounterService } from "./gen/conclave/v1/counter_pb.js";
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

/** A 64-bit counter, which starts at 0. */
export class Counter {
  readonly name: string;
  readonly #rpc: Rpc;

  constructor(rpc: Rpc, name: string) {
    this.name = checkName("the name of a counter", name);
    this.#rpc = rpc;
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

  /** Takes consecutive IDs that are never issued again. */
  async takeIds(count = 1, options: CallOptions = {}): Promise<{ first: bigint; last: bigint }> {
    checkOptions("counter.takeIds", options, knownOptions.call);
    const request = { name: this.name, count: BigInt(checkCount("count", count)) };
    const { first, last } = await this.#rpc.call(method.takeIds, request, callOptions(options));
    return { first, last };
  }
}
