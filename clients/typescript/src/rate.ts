import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { hasReason, messageOf } from "./errors.js";
import { type RateSchema, RateService, type TakeRateResponse } from "./gen/conclave/v1/rate_pb.js";
import { RateWaitService } from "./gen/conclave/v1/ratewait_pb.js";
import { WaitScope } from "./lease/enclosing.js";
import type { Leases } from "./lease/leases.js";
import { checkOptions, knownOptions } from "./options.js";
import { pause, Scope, settles } from "./util/abort.js";
import { checkCount, checkMs, checkName, checkSignal, defined, optionalDuration } from "./util/arguments.js";

const maxWaitMs = 86_400_000;
/** How long an aborted call tries to return its tokens. */
const refundMs = 2000;

export interface Rate {
  /** The number of tokens per period. */
  tokens: number;
  /** Default: 1 s. */
  periodMs?: number;
  /** The size of the bucket. Default: `tokens`. */
  burst?: number;
}

export interface TakeOptions {
  /** Default: 1. */
  tokens?: number;
  /** Ends the wait, and returns the tokens. */
  signal?: AbortSignal;
  /** If the wait would be longer, the call rejects at once with a `BusyError`. Default: 24 h. */
  timeoutMs?: number;
}

export function toRate(rate: Rate): MessageInitShape<typeof RateSchema> {
  return {
    tokens: BigInt(checkCount("tokens", rate.tokens)),
    period: optionalDuration("periodMs", rate.periodMs),
    burst: rate.burst === undefined ? undefined : BigInt(checkCount("burst", rate.burst)),
  };
}

/** A token bucket that all clients share. */
export class RateLimit {
  readonly name: string;
  readonly #leases: Leases;
  readonly #rate: MessageInitShape<typeof RateSchema> | undefined;

  constructor(leases: Leases, name: string, rate: Rate | undefined) {
    this.name = checkName("the name of a rate limit", name);
    this.#leases = leases;
    this.#rate = rate && toRate(rate);
  }

  /** Takes tokens, and resolves when the caller may proceed. Waiters are served in order. */
  async take(options: TakeOptions = {}): Promise<void> {
    checkOptions("take", options, knownOptions.take);
    return await this.#leases.delayClose(this.#take(options));
  }

  /** Takes tokens if they are available now. */
  async tryTake(options: Omit<TakeOptions, "timeoutMs"> = {}): Promise<boolean> {
    checkOptions("tryTake", options, knownOptions.tryTake);
    try {
      await this.#leases.delayClose(this.#take({ ...defined(options), timeoutMs: 0 }));
      return true;
    } catch (error) {
      if (hasReason(error, "RATE_LIMITED")) return false;
      throw error;
    }
  }

  async #take(options: TakeOptions): Promise<void> {
    const { rpc } = this.#leases;
    const request = {
      name: this.name,
      rate: this.#rate,
      tokens: BigInt(checkCount("tokens", options.tokens ?? 1)),
      wait: durationFromMs(Math.min(checkMs("timeoutMs", options.timeoutMs ?? maxWaitMs), maxWaitMs)),
    };
    using caller = new WaitScope(checkSignal(options.signal), rpc.closing);
    const { signal } = caller;
    signal.throwIfAborted();
    // The request outlasts an abort, because only its response identifies the reservation.
    using cleanup = new Scope();
    const taking = rpc.call(RateService.method.takeRate, request, { signal: cleanup.signal, cleanup: true });
    if (await settles(taking, Infinity, { signal })) {
      const { wait } = await taking;
      if (wait) await pause(durationMs(wait), { signal });
      if (!signal.aborted) return caller.throwIfAborted();
    }
    cleanup.abortAfter(refundMs);
    await this.#refund(taking, cleanup.signal);
    throw signal.reason;
  }

  async #refund(taking: Promise<TakeRateResponse>, signal: AbortSignal): Promise<void> {
    const { rpc } = this.#leases;
    try {
      const { reservation } = await taking;
      if (!reservation) return;
      await rpc.call(RateWaitService.method.cancelRate, { name: this.name, reservation }, { signal, cleanup: true });
    } catch (error) {
      if (hasReason(error, "RATE_LIMITED")) return;
      rpc.log.warn(`the tokens of an aborted wait for "${this.name}" were not returned: ${messageOf(error)}`);
    }
  }
}
