import type { DescMessage, DescMethod, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Config } from "../config.js";
import { type ConclaveError, createError, hasReason } from "../errors.js";
import { NamespaceService } from "../gen/conclave/v1/namespace_pb.js";
import { Log } from "../log.js";
import { Telemetry } from "../telemetry.js";
import { pause, Scope, type Signal, settles } from "../util/abort.js";
import { checkMs, checkSignal } from "../util/arguments.js";
import { Watchdog } from "../watchdog.js";
import { Attempts, type Effect } from "./attempts.js";
import { type AttemptOptions, Credentials } from "./credentials.js";
import { type Endpoint, Endpoints } from "./endpoints.js";
import { toFailure } from "./failure.js";
import { RequestIds } from "./request-ids.js";
import { type Reply, type UnaryOptions, unary } from "./unary.js";

/** How often a wait is resent, to keep its request ID alive. */
const resendMs = 4 * 60_000;
/** A shorter attempt would only make the outcome unknown. */
const minAttemptMs = 50;
/** A node that has served another call this recently is not silent. */
const servingMs = 1000;
const warnIntervalMs = 5000;

export interface CallOptions {
  /** Aborts the call, which then rejects with the signal's reason, or with an unknown outcome. */
  signal?: AbortSignal;
  /** How long to retry. Default: the client's `timeoutMs`. */
  timeoutMs?: number;
}

/** The internal form of {@link CallOptions}. */
export interface Limits {
  signal?: Signal;
  timeoutMs?: number;
}

export interface SendOptions extends Limits {
  /** The node may not respond for a long time, so attempts have no timeout. */
  blocks?: boolean;
  /** The call continues while the client is closing. It also overtakes watches. */
  cleanup?: boolean;
  /** The call does not wait for the start of earlier watches. */
  overtakes?: boolean;
  /** Receives the history of the call. */
  attempts?: Attempts;
  headers?: Headers;
}

/** A request with its namespace and request ID. It can be resent until it is disposed. */
export interface Prepared<I extends DescMessage> extends Disposable {
  message: MessageInitShape<I>;
  /**
   * Handles NOT_OWNER, and reports whether the message has a new request ID. A client ID belongs to the user who
   * first sent it, and a user who was deleted and added again is another one. A request that may have taken
   * effect keeps its ID, because a new one could apply it twice.
   */
  replaceId(unknown: boolean): boolean;
}

/** Selects the options that a caller of the public API may set. */
export function callOptions({ signal, timeoutMs }: CallOptions): CallOptions {
  return { signal, timeoutMs };
}

/** Sends calls, with login, failover, retries and request IDs. */
export class Rpc {
  readonly endpoints: Endpoints;
  readonly credentials: Credentials;
  readonly log: Log;
  /** It exists with `exitOnLoss`. */
  readonly watchdog: Watchdog | undefined;
  readonly jobHeaders: Config["jobHeaders"];
  /** It exists with an observer. */
  readonly telemetry: Telemetry | undefined;
  readonly timeoutMs: number;
  readonly attemptTimeoutMs: number;
  readonly #closing = new Scope();
  readonly #stopped = new Scope();
  /** Aborts when the client begins to close. */
  readonly closing: Signal = this.#closing;
  readonly #ids = new RequestIds();
  /** Waits would hold back the `done_below` of other calls. */
  readonly #waitIds = new RequestIds();
  readonly #namespaceName: string;
  #namespace: string | undefined;
  #warnedAt = -Infinity;
  /** Resolves when all watches have their first revision. It is undefined once they have. */
  #watchesStarted: Promise<void> | undefined;

  constructor(config: Config) {
    const { certificates } = config;
    this.log = new Log(config.log);
    const tls = certificates && (() => certificates.current((message) => this.log.warn(message)));
    this.endpoints = new Endpoints(config.endpoints, tls);
    this.watchdog = config.exitOnLoss ? new Watchdog() : undefined;
    this.credentials = new Credentials(config.login, this.endpoints, this.log, this.#stopped);
    this.jobHeaders = config.jobHeaders;
    this.telemetry = config.observer && new Telemetry(config.observer, this.log);
    this.timeoutMs = config.timeoutMs;
    this.attemptTimeoutMs = config.attemptTimeoutMs;
    this.#namespaceName = config.namespace;
    if (config.namespace === "default" || config.namespace.includes("@")) this.#namespace = config.namespace;
  }

  /** The namespace's address. It is resolved before the first request that needs it. */
  get namespace(): string {
    return this.#namespace ?? this.#namespaceName;
  }

  /** Makes later calls wait until a watch has its first revision, or has failed. It would otherwise miss their changes. */
  delayCallsUntil(started: Promise<unknown>): void {
    const all = Promise.allSettled([this.#watchesStarted, started]).then(() => {
      if (this.#watchesStarted === all) this.#watchesStarted = undefined;
    });
    this.#watchesStarted = all;
  }

  async call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    options: SendOptions = {},
  ): Promise<MessageShape<O>> {
    return (await this.exchange(method, request, options)).message;
  }

  /** Like {@link call}, but returns the headers too. */
  async exchange<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    options: SendOptions,
  ): Promise<Reply<O>> {
    const began = performance.now();
    const timeoutMs = checkMs("timeoutMs", options.timeoutMs ?? this.timeoutMs, 1);
    const earlier = options.cleanup || options.overtakes ? undefined : this.#watchesStarted;
    if (earlier && !(await settles(earlier, timeoutMs, { signal: checkSignal(options.signal) }))) {
      options.signal?.throwIfAborted();
      throw createError("UNAVAILABLE", "no node has responded in time; check that the cluster is reachable");
    }
    using prepared = await this.prepare<I>(method, request, options);
    return await this.send(method, prepared, { ...options, timeoutMs: began + timeoutMs - performance.now() });
  }

  /** Sets the namespace and the request ID, if the request has those fields and they are empty. */
  async prepare<I extends DescMessage>(
    method: DescMethod,
    request: MessageInitShape<I>,
    options: SendOptions,
  ): Promise<Prepared<I>> {
    // Adding properties to the result of a spread is several times slower.
    const message: Record<string, unknown> = Object.assign({}, request);
    if (method.input.field.namespace && !message.namespace) {
      message.namespace = this.#namespace ?? (await this.#resolveNamespace(options));
    }
    const needsId = method.input.field.requestId && !message.requestId;
    const shared = options.blocks ? this.#waitIds : this.#ids;
    // A restored checkpoint would repeat its original's next ID, and so get the same session.
    const ids = method.name === "GrantLease" ? new RequestIds() : shared;
    let open = needsId ? ids.begin() : undefined;
    if (open) message.requestId = open.id;
    let replaced = false;
    const replaceId = (unknown: boolean): boolean => {
      if (!open || replaced) return false; // so the error is about a session
      ids.retire(open.id);
      if (unknown) return false;
      open.end();
      open = ids.begin();
      message.requestId = open.id;
      replaced = true;
      return true;
    };
    return { message: message as MessageInitShape<I>, replaceId, [Symbol.dispose]: () => open?.end() };
  }

  /** Sends a prepared request until it has a response or cannot be retried. */
  async send<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    { message, replaceId }: Prepared<I>,
    options: SendOptions,
  ): Promise<Reply<O>> {
    const attempts = options.attempts ?? new Attempts(effectOf(method));
    const nodes = this.endpoints.all.length;
    const began = performance.now();
    const deadline = began + (options.timeoutMs ?? this.timeoutMs);
    using call = new Scope(checkSignal(options.signal), options.cleanup ? this.#stopped : this.closing);
    // A node can reject a blocking call after it has joined the wait queue. The wait then continues.
    const onRejected = options.blocks ? () => attempts.mayHaveApplied() : undefined;
    while (!call.aborted) {
      const node = this.endpoints.current;
      const sent = performance.now();
      using wait = options.blocks ? new Scope(call, node.left) : undefined;
      wait?.abortAfter(resendMs);
      const signal = wait ?? call;
      const timeoutMs = wait || attempts.effect === "repeated" ? deadline - sent : this.#share(deadline - sent);
      const { headers } = options;
      const limits = { signal, timeoutMs, callDeadline: deadline, onRejected, headers, wait };
      try {
        return await this.attempt(node, method, message, limits);
      } catch (thrown) {
        const failure = toFailure(thrown, node.url);
        if (failure.unknown) attempts.mayHaveApplied();
        if (hasReason(failure.error, "NO_QUORUM", "SHUTTING_DOWN", "OVERLOADED")) onRejected?.();
        if (failure.error.reason === "NOT_OWNER" && replaceId(attempts.unknown)) {
          this.log.debug(`${method.name}: retrying with a new client ID: ${failure.error.message}`);
          continue;
        }
        if (signal.aborted) {
          if (!call.aborted) this.log.debug(`${method.name}: resending the wait to ${this.endpoints.current.url}`);
          continue;
        }
        if (wait && performance.now() - sent > 1000) attempts.backoff.reset();
        // In a burst over plain HTTP, an attempt can lose its time in a queue. A failover would reopen all connections.
        const crowded = hasReason(failure.error, "UNAVAILABLE") && performance.now() - node.servedAt < servingMs;
        if (failure.failOver && !(crowded && performance.now() - sent > servingMs)) this.endpoints.failOver(node);
        const delay = attempts.failed(failure, nodes);
        const left = deadline - performance.now();
        const persistent = attempts.backoff.failures >= nodes && performance.now() - began > 1000;
        this.logRetry(method, failure.error, persistent);
        const last = delay + minAttemptMs > left;
        if (delay > 0) await pause(last ? left : delay, { signal: call });
        if (last && !call.aborted) throw attempts.timedOut();
      }
    }
    throw attempts.aborted(call);
  }

  /** Sends a prepared request to one node. It throws a Failure. */
  async attempt<I extends DescMessage, O extends DescMessage>(
    node: Endpoint,
    method: DescMethodUnary<I, O>,
    message: MessageInitShape<I>,
    options: AttemptOptions & Pick<UnaryOptions, "callDeadline" | "headers" | "wait">,
  ): Promise<Reply<O>> {
    const { signal, callDeadline, headers, wait } = options;
    const response = await this.credentials.authorize(node, options, (token, timeoutMs) =>
      unary(node, method, message, { signal, timeoutMs, callDeadline, token, headers, wait }),
    );
    this.endpoints.follow(node, response.leaderUrls);
    return response;
  }

  /** Logs a retry. Persistent failures are warnings, at a limited rate. */
  logRetry(method: DescMethod, error: ConclaveError, persistent: boolean): void {
    const warn = persistent && performance.now() - this.#warnedAt > warnIntervalMs;
    if (warn) this.#warnedAt = performance.now();
    this.log[warn ? "warn" : "debug"](`${method.name} failed, retrying: ${error.message}`);
  }

  /** Rejects all current and future calls, except for cleanup. */
  beginClose(): void {
    this.#closing.abort(createError("CLOSED", "the client is closed; create a new one"));
  }

  stop(): void {
    this.#stopped.abort(this.closing.reason);
    this.endpoints.close();
    this.watchdog?.close();
    this.log.flush();
  }

  /** Returns the timeout of an attempt. Half of the time is kept for other nodes, as this one may be silent. */
  #share(leftMs: number): number {
    const share = this.endpoints.all.length > 1 ? Math.max(leftMs / 2, minAttemptMs) : leftMs;
    return Math.min(share, this.attemptTimeoutMs);
  }

  /** Resolves the namespace to `name@id`, so that no later request reaches a recreated one. */
  async #resolveNamespace({ signal, timeoutMs }: Limits): Promise<string> {
    const name = this.#namespaceName;
    const options = { signal, timeoutMs, overtakes: true };
    const { namespaces } = await this.call(NamespaceService.method.listNamespaces, { name }, options);
    const found = namespaces.find((namespace) => namespace.name === name);
    if (!found) {
      const message = `namespace "${name}" does not exist, or the user has no permission in it; check CONCLAVE_NAMESPACE and the user's roles, or run: conclave namespace create ${name}`;
      throw createError("NAMESPACE_NOT_FOUND", message);
    }
    this.#namespace ??= `${name}@${found.id}`;
    return this.#namespace;
  }
}

function effectOf(method: DescMethod): Effect {
  if (method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS) return "none";
  if (["RenewLease", "CancelRequest", "AbandonLease", "Login"].includes(method.name)) return "none"; // safe to repeat
  return method.input.field.requestId ? "once" : "repeated";
}
