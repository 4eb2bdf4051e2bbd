import { type Duration, durationFromMs } from "@bufbuild/protobuf/wkt";
import { type ConclaveError, createError } from "../errors.js";
import type { Limits } from "../rpc/rpc.js";
import type { Scope, Signal } from "../util/abort.js";
import { checkMs, checkSignal } from "../util/arguments.js";
import { WaitScope } from "./enclosing.js";
import type { Leases } from "./leases.js";
import type { Use } from "./pool.js";
import type { LeaseSettings } from "./settings.js";

/** The longest timeout that the server accepts for a wait. */
const maxServerWaitMs = 600_000;
/** How long after the timeout the client gives up if the server has not responded. */
const slackMs = 1000;
/** The minimum time for opening a session, which may include a TLS handshake and a login. */
const minOpenMs = 3000;

/** The time limit of a request for a lock or a term. */
export class Wait implements Disposable {
  /** Whether the request joins the wait queue. */
  readonly blocks: boolean;
  readonly signal: Signal;
  readonly #scope: Scope;
  readonly #deadline: number;
  readonly #timedOut: () => ConclaveError;

  constructor(what: string, { signal, timeoutMs = Infinity }: Limits) {
    this.blocks = checkMs("timeoutMs", timeoutMs) > 0;
    this.#deadline = performance.now() + timeoutMs;
    this.#scope = new WaitScope(checkSignal(signal));
    this.signal = this.#scope;
    this.#timedOut = () => createError("WAIT_TIMEOUT", `${what} was not granted within ${timeoutMs} ms`);
  }

  get leftMs(): number {
    return Math.max(1, Math.ceil(this.#deadline - performance.now()));
  }

  /** Starts the timer, and returns the fields of the request. */
  begin(): { wait?: Duration; waitForever?: boolean } {
    if (!this.blocks) return {};
    this.#scope.abortAfter(this.leftMs + slackMs, this.#timedOut);
    return this.leftMs > maxServerWaitMs ? { waitForever: true } : { wait: durationFromMs(this.leftMs) };
  }

  [Symbol.dispose](): void {
    this.#scope[Symbol.dispose]();
  }
}

/** Calls `take` in a shared session. After a success, its result must end that use. For `party`, see `Pool.use`. */
export function inSharedSession<T>(
  leases: Leases,
  options: Partial<LeaseSettings>,
  wait: Wait,
  take: (use: Use) => Promise<T>,
  party?: string,
): Promise<T> {
  const timeoutMs = Math.min(leases.rpc.timeoutMs, wait.blocks ? Math.max(wait.leftMs, minOpenMs) : Infinity);
  return leases.holders.use(leases.settings(options), party, { signal: wait.signal, timeoutMs }, take);
}
