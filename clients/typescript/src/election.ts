import { AsyncLocalStorage } from "node:async_hooks";
import type { Logger } from "./config.js";
import { afterStart, createError, isTransient, LostError, messageOf, namedIfRejected } from "./errors.js";
import { ElectionService, type Leader as LeaderMessage } from "./gen/conclave/v1/election_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { acquire, isGone } from "./lease/acquire.js";
import type { Ending } from "./lease/block.js";
import { enclosingOwners, inEnclosedBackground, WaitScope } from "./lease/enclosing.js";
import type { Grant } from "./lease/grants.js";
import type { Leases } from "./lease/leases.js";
import { inSharedSession, Wait } from "./lease/wait.js";
import { checkOptions, knownOptions } from "./options.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import type { SessionOptions } from "./session.js";
import { checkLimit, type Fence, Tenure, type TenureInit } from "./tenure.js";
import { causedBy, onAbort, pause, Scope } from "./util/abort.js";
import { checkFunction, checkName, checkSignal, defined, optionalDuration } from "./util/arguments.js";
import { inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";
import { type Data, textOf, toValue } from "./values.js";

const { method } = ElectionService;
/** How long a campaign and its term must last to reset the backoff. */
const steadyMs = 5000;

export interface CampaignOptions extends SessionOptions {
  /** What observers see, such as an address. */
  value?: Data;
  /** The candidate with the highest priority leads next; from -1000 to 1000. Default: 0. */
  priority?: number;
  /** A term is lost after this long without a call of its `extend`; at least 100. Default: no limit. */
  timeLimitMs?: number;
  /** Ends the wait. It has no effect once the term has begun. */
  signal?: AbortSignal;
  /** How long to wait before rejecting with a `BusyError`; 0 does not wait. Default: no limit. */
  timeoutMs?: number;
}

export interface RunOptions extends Omit<CampaignOptions, "timeoutMs"> {
  /** Stops the loop: it aborts `term.signal`, waits for the callback and resigns. */
  signal?: AbortSignal;
}

export interface HandOverOptions extends CallOptions {
  /** The identity of the next leader. Default: the next candidate. */
  to?: string;
  /** For the current leader, and for operators. */
  reason?: string;
}

export interface Leader {
  /** The fencing token of the term. */
  token: bigint;
  value: string;
  /** The `identity` of the leader's client. */
  identity: string;
}

/** The leadership of an election. `release` resigns. */
export class Term extends Tenure {
  readonly #init: TenureInit;
  readonly #signal: AbortSignal;

  constructor(init: TenureInit, stop: AbortSignal | undefined) {
    super(init);
    const scope = new Scope(init.grant.lifetime, stop);
    onAbort(scope.signal, () => scope[Symbol.dispose]());
    this.#init = init;
    this.#signal = scope.signal;
    onAbort(init.grant.lifetime, () => {
      if (init.grant.lifetime.reason instanceof LostError) void inBackground(() => this.#leaveSessionLater());
    });
  }

  /** The application may never release a lost term. After a TTL, the next leader no longer waits for that. */
  async #leaveSessionLater(): Promise<void> {
    const { lease, use } = this.#init;
    await pause(lease.ttlMs, { signal: lease.lifetime, background: true });
    if (lease.alive) use?.end();
  }

  /** @internal Reports whether it is a client's current term of an election. */
  leads(rpc: Rpc, name: string): boolean {
    return this.#init.lease.rpc === rpc && this.name === name && this.held;
  }

  /** Aborts when the term is lost or resigned, and when `run` is stopped. */
  override get signal(): AbortSignal {
    return this.#signal;
  }

  get guard(): Fence["guard"] {
    return { hold: { case: "election", value: { name: this.name, term: this.token } } };
  }

  /** Changes the value that observers see. */
  async proclaim(value: Data, options: CallOptions = {}): Promise<void> {
    checkOptions("proclaim", options, knownOptions.call);
    this.check();
    const { lease, grant } = this.#init;
    const request = { name: this.name, term: this.token, value: toValue(value) };
    try {
      await lease.rpc.call(method.proclaim, request, callOptions(options));
    } catch (error) {
      if (!isGone(error)) throw error;
      grant.end(new LostError("LOST", `the leadership of "${this.name}" was lost`, { cause: error }));
      this.check();
    }
  }
}

/** Elects one leader among the candidates. */
export class Election {
  readonly name: string;
  readonly #leases: Leases;

  constructor(leases: Leases, name: string) {
    this.name = checkName("the name of an election", name);
    this.#leases = leases;
  }

  /** Waits to become the leader. The caller must release the term. */
  async campaign(options: CampaignOptions = {}): Promise<Term> {
    checkOptions("campaign", options, knownOptions.campaign);
    return await this.#campaign(options, undefined);
  }

  /**
   * Calls `lead` whenever this process is the leader, and campaigns again after a loss or an outage. It
   * resigns and ends when `lead` returns or throws during its term, the signal aborts or the client closes.
   */
  async run(lead: (term: Term) => unknown, options: RunOptions = {}): Promise<void> {
    checkOptions("election.run", options, knownOptions.run);
    checkFunction("the callback", lead);
    const inCaller = AsyncLocalStorage.snapshot();
    await inEnclosedBackground(() => this.#run((term) => inCaller(() => term.run(() => lead(term))), options));
  }

  async #run(lead: Lead, options: RunOptions): Promise<void> {
    const { log, closing } = this.#leases.rpc;
    closing.throwIfAborted();
    using stop = new Scope(checkSignal(options.signal), closing);
    using enclosing = new WaitScope();
    for (const backoff = new Backoff(); !stop.aborted; await pause(backoff.next(), { signal: stop.signal })) {
      const began = performance.now();
      let term: Term;
      try {
        term = await this.#campaign({ ...defined(options), signal: stop.signal, timeoutMs: Infinity }, stop.signal);
      } catch (error) {
        if (stop.aborted) return;
        enclosing.throwIfAborted();
        if (!isTransient(error)) throw error;
        log.warn(`the campaign for "${this.name}" failed, retrying: ${messageOf(error)}`);
        continue;
      }
      if (await serve(term, lead, log)) return;
      if (performance.now() - began > steadyMs) backoff.reset();
    }
  }

  /** Ends the current term, and signals its leader. The next one begins when that has stopped. It needs `admin`. */
  async handOver(options: HandOverOptions = {}): Promise<void> {
    checkOptions("handOver", options, knownOptions.handOver);
    const request = {
      name: this.name,
      to: options.to,
      reason: options.reason || "handed over",
      actor: this.#leases.identity,
    };
    await this.#leases.rpc.call(method.handOver, request, callOptions(options)).catch((error) => {
      throw namedIfRejected(`election "${this.name}"`, error);
    });
  }

  /** Returns the current leader, if there is one. */
  async leader(options: CallOptions = {}): Promise<Leader | undefined> {
    checkOptions("leader", options, knownOptions.call);
    const request = { name: this.name, candidates: 1 };
    const { election } = await this.#leases.rpc.call(method.getElection, request, callOptions(options));
    return toLeader(election?.leader);
  }

  /** Yields the current leader, and then each change of the leader or its value. */
  async *observe(options: { signal?: AbortSignal } = {}): AsyncGenerator<Leader | undefined, void> {
    checkOptions("observe", options, knownOptions.stream);
    const { signal } = options;
    const request = (): { name: string } => ({ name: this.name });
    let yielded: string | undefined;
    for await (const { message } of follow(this.#leases.rpc, method.observeElection, request, {
      signal,
      idleMs: 30_000,
    })) {
      // A recreated cluster repeats terms and revisions, but not leases.
      const state = `${message.leader?.leaseId}/${message.leader?.term}/${message.leader?.revision}`;
      if (state === yielded) continue;
      yielded = state;
      yield toLeader(message.leader);
    }
  }

  async #campaign(options: CampaignOptions, stop: AbortSignal | undefined): Promise<Term> {
    const { name } = this;
    const what = `the leadership of "${name}"`;
    const value = toValue(options.value ?? "");
    const timeLimit = optionalDuration("timeLimitMs", options.timeLimitMs);
    using wait = new Wait(what, options);
    const endless = wait.leftMs === Infinity;
    if (endless && enclosingOwners().some((owner) => owner instanceof Term && owner.leads(this.#leases.rpc, name)))
      throw createError("DEADLOCK", `deadlock: the caller has ${what}, and waits for its own term to end`);
    return await inSharedSession(this.#leases, options, wait, async (use) => {
      const { lease } = use;
      const { priority } = options;
      const { grants, response } = await acquire(lease, {
        method: method.campaign,
        request: {
          name,
          leaseId: lease.id,
          value,
          priority,
          timeLimit,
          card: lease.card,
          separate: true,
          ...wait.begin(),
        },
        what,
        signal: wait.signal,
        blocks: wait.blocks,
        keys: ({ term }) => [{ kind: Lost_Kind.ELECTION, name, token: term }],
      });
      const release = (): Promise<unknown> => lease.call(method.resign, { name, term: response.term });
      return await checkLimit(
        new Term({ lease, grant: grants[0] as Grant, kind: "term", use, release }, stop),
        options,
        response,
      );
    });
  }
}

/** Runs the application's callback as the block of a term. */
type Lead = (term: Term) => Promise<Ending<unknown>> | undefined;

/** Runs one term and resigns. It returns false if the term was lost before the callback had ended. */
async function serve(term: Term, lead: Lead, log: Logger): Promise<boolean> {
  const ending = term.signal.aborted ? undefined : await lead(term);
  const failed = ending !== undefined && ending.type !== "returned";
  // Resigning aborts the signal too.
  const known = !term.held && term.signal.reason instanceof LostError;
  const expected = failed && causedBy(ending.error, term.signal);
  const lost = (await term.exit()) instanceof LostError;
  if (!failed || expected) return !lost && !known;
  if (!(known || lost) || ending.type === "lazy") throw afterStart(ending.error);
  log.warn(`the leader of "${term.name}" failed after its term was lost: ${messageOf(ending.error)}`);
  return false;
}

function toLeader(leader: LeaderMessage | undefined): Leader | undefined {
  return leader && { token: leader.term, value: textOf(leader.value), identity: leader.card?.identity ?? "" };
}
