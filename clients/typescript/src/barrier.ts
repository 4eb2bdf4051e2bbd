import { afterStart, createError, hasReason, LostError } from "./errors.js";
import { BarrierService, OnLoss } from "./gen/conclave/v1/barrier_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { acquire, isGone } from "./lease/acquire.js";
import { describeGrant, type Grant } from "./lease/grants.js";
import type { Leases } from "./lease/leases.js";
import type { Use } from "./lease/pool.js";
import { inSharedSession, Wait } from "./lease/wait.js";
import { concludeBlock } from "./lock.js";
import { checkOptions, knownOptions } from "./options.js";
import type { SessionOptions } from "./session.js";
import { Possession, type TenureInit } from "./tenure.js";
import { checkCount, checkFunction, checkMs, checkName, invalid } from "./util/arguments.js";

const { method } = BarrierService;
const policies = { wait: OnLoss.UNSPECIFIED, break: OnLoss.BREAK, shrink: OnLoss.SHRINK };

export interface BarrierOptions {
  /**
   * What the others do if a party is lost: wait for a replacement, end the round, or continue. Default: `wait`.
   * With `shrink`, each party's client needs its own `identity`.
   */
  onLoss?: "wait" | "break" | "shrink";
}

export interface EnterOptions extends SessionOptions {
  /** Ends the wait to enter and, in `run`, the wait for the others to leave. */
  signal?: AbortSignal;
  /** Limits each of these waits, which then rejects with a `BusyError`. Default: no limit. */
  timeoutMs?: number;
}

/** A round of a barrier. Its `token` is the round's number. `release` gives it up, so this party counts as lost. */
export class Round extends Possession {
  readonly #init: TenureInit;
  readonly #party: { done: boolean };

  constructor(init: Omit<TenureInit, "release">) {
    const { lease, grant } = init;
    const { name, token: round } = grant.key;
    const party = { done: false };
    const release = (): Promise<unknown> =>
      lease.call(method.leaveBarrier, { name, round, leaseId: lease.id, lost: !party.done });
    super({ ...init, release });
    this.#init = { ...init, release };
    this.#party = party;
  }

  /** Leaves the round, and waits until all others have left. If that wait fails, this party still counts as done. */
  async leave(options: Pick<EnterOptions, "signal" | "timeoutMs"> = {}): Promise<void> {
    checkOptions("round.leave", options, knownOptions.call);
    checkMs("timeoutMs", options.timeoutMs ?? 1, 1);
    this.check();
    if (this.#party.done) throw invalid(`this party is already leaving barrier "${this.name}"`);
    const { lease, grant } = this.#init;
    const what = describeGrant(grant.key);
    using wait = new Wait(`leaving ${what}`, options);
    this.#party.done = true;
    let left = false;
    grant.acking++; // the end of the round is no loss
    try {
      await acquire(lease, {
        method: method.leaveBarrier,
        request: { name: this.name, leaseId: lease.id, round: this.token, ...wait.begin() },
        what,
        signal: wait.signal,
        blocks: true,
      });
      left = true;
    } catch (error) {
      if (!isGone(error) && !hasReason(error, "WAIT_CANCELED")) throw error;
      grant.end(createError("BROKEN", `${what} was broken before all parties had left`, { cause: error }));
      throw grant.lifetime.reason;
    } finally {
      grant.endAck(left);
      await this.releaseUnless(Promise.resolve(left));
    }
  }
}

/** Lets a number of parties begin something together, and end it together. Each call is one party. */
export class Barrier {
  readonly name: string;
  readonly #leases: Leases;
  readonly #parties: number;
  readonly #onLoss: OnLoss;

  constructor(leases: Leases, name: string, parties: number, { onLoss = "wait" }: BarrierOptions) {
    if (!Object.hasOwn(policies, onLoss)) throw invalid('onLoss must be "wait", "break" or "shrink"');
    this.name = checkName("the name of a barrier", name);
    this.#leases = leases;
    this.#parties = checkCount("parties", parties);
    this.#onLoss = policies[onLoss];
  }

  /**
   * Waits for all parties, runs `callback`, and waits until all have left. If the callback throws, this party is
   * lost. It rejects with a `LostError` if the round breaks after it has begun.
   */
  async run<T>(callback: (round: Round) => T | PromiseLike<T>, options: EnterOptions = {}): Promise<T> {
    checkFunction("the callback", callback);
    const round = await this.enter(options);
    const ending = await round.run(() => callback(round));
    if (ending?.type !== "returned" || !round.held) return concludeBlock(round, ending);
    try {
      await round.leave({ signal: options.signal, timeoutMs: options.timeoutMs });
    } catch (error) {
      throw error instanceof LostError ? round.afterReturn(error, ending.value) : afterStart(error);
    }
    return ending.value;
  }

  /** Waits until all parties have entered. The caller must `leave` the round, or give it up. */
  async enter(options: EnterOptions = {}): Promise<Round> {
    checkOptions("barrier.enter", options, knownOptions.enter);
    checkMs("timeoutMs", options.timeoutMs ?? 1, 1);
    const { name } = this;
    const what = `barrier "${name}"`;
    using wait = new Wait(what, options);
    const enter = async (use: Use): Promise<Round> => {
      const { lease } = use;
      const rules = { parties: this.#parties, onLoss: this.#onLoss };
      using _renewals = lease.keeper.renewEarly(); // the round may wait for a renewal (guarantee W8)
      const { grants } = await acquire(lease, {
        method: method.enterBarrier,
        request: { name, leaseId: lease.id, ...rules, card: lease.card, ...wait.begin() },
        what,
        bySession: true,
        signal: wait.signal,
        blocks: true,
        keys: ({ round }) => [{ kind: Lost_Kind.BARRIER, name, token: round }],
      });
      return new Round({ lease, grant: grants[0] as Grant, bySession: true, use, kind: "barrier" });
    };
    return await inSharedSession(this.#leases, options, wait, enter, what);
  }
}
