import { durationMs } from "@bufbuild/protobuf/wkt";
import type { Config, Logger } from "../config.js";
import { createError, hasReason, share } from "../errors.js";
import { AuthService } from "../gen/conclave/v1/auth_pb.js";
import { checkIsolation } from "../isolation.js";
import { pause, type Signal, settles } from "../util/abort.js";
import { inBackground } from "../util/background.js";
import { Backoff } from "../util/backoff.js";
import type { Endpoint, Endpoints } from "./endpoints.js";
import { Failure, toFailure } from "./failure.js";
import { readIdToken } from "./id-token.js";
import { unary } from "./unary.js";

/** Leaves time for the password hash, even if the calls that wait for the login have short timeouts. */
const loginTimeoutMs = 10_000;
/** How many new tokens may be rejected in quick succession before a call fails. */
const maxRejections = 5;
/** How often `keepFresh` looks at the token, which other calls can replace. */
const refreshCheckMs = 1000;
/** The bounds of the pause between background logins with an ID token. */
const minRenewalPauseMs = 250;
const maxRenewalPauseMs = 30_000;

/** The result of a login. It has no headers if authentication is disabled. */
interface Token {
  headers?: Record<string, string>;
  /** When `keepFresh` replaces it, as a time of `performance.now`. */
  refreshAt?: number;
}

export interface AttemptOptions {
  signal: Signal;
  timeoutMs: number;
  /** Called before a request is resent with a new token. */
  onRejected?: () => void;
}

/** Returns when two thirds of a new token's lifetime have passed. It prefers the node's clock, which has whole seconds. */
function refreshTime(expiresSeconds: bigint, date = ""): number {
  const lifetimeMs = Number(expiresSeconds - 1n) * 1000 - (Date.parse(date) || Date.now());
  return performance.now() + Math.max((lifetimeMs * 2) / 3, refreshCheckMs);
}

/** Logs in, and adds the token to requests. */
export class Credentials {
  readonly #login: Config["login"];
  readonly #endpoints: Endpoints;
  readonly #log: Logger;
  readonly #stopped: Signal;
  /** One login per node, so that a silent node does not delay the calls that have failed over. */
  readonly #pending = new Map<Endpoint, Promise<Token>>();
  #token: Token | undefined;

  constructor(login: Config["login"], endpoints: Endpoints, log: Logger, stopped: Signal) {
    this.#login = login;
    this.#endpoints = endpoints;
    this.#log = log;
    this.#stopped = stopped;
    if (!login) this.#token = {};
  }

  /**
   * Calls `send` with the headers of a valid token and the remaining time. If the node rejects the token, it
   * logs in and calls `send` again, unless `once` is set. It throws a {@link Failure}.
   */
  async authorize<T>(
    node: Endpoint,
    { signal, timeoutMs, once, onRejected }: AttemptOptions & { once?: boolean },
    send: (headers: Token["headers"], timeoutMs: number | undefined) => Promise<T>,
  ): Promise<T> {
    checkIsolation(node.url);
    const deadline = performance.now() + timeoutMs;
    const left = (): number => Math.max(1, Math.ceil(deadline - performance.now()));
    for (const rejections = new Backoff(); ; ) {
      const token = this.#token ?? (await this.#awaitLogin(node, signal, left()));
      const sent = performance.now();
      try {
        return await send(token.headers, left() < 2 ** 31 ? left() : undefined);
      } catch (thrown) {
        const failure = toFailure(thrown, node.url);
        // Without a token, the node takes the user from the client certificate.
        const rejected =
          hasReason(failure.error, "UNAUTHENTICATED") ||
          (!token.headers && hasReason(failure.error, "PERMISSION_DENIED"));
        if (!this.#login || !rejected) throw failure;
        if (this.#token === token) this.#token = undefined;
        if (performance.now() - sent > 1000) rejections.reset(); // a wait that outlived its token
        if (once || rejections.failures === maxRejections) throw failure;
        onRejected?.();
        this.#log.debug(`logging in again at ${node.url}: ${failure.error.message}`);
        await pause(rejections.next(1), { signal });
      }
    }
  }

  /** Logs in with a password before each token expires, until the signal aborts. It never rejects. */
  async keepFresh(signal: Signal): Promise<void> {
    const endpoints = this.#endpoints;
    const options = { signal, background: true };
    for (const backoff = new Backoff(); this.#login && !signal.aborted; ) {
      const token = this.#token;
      const dueMs = (token?.refreshAt ?? Infinity) - performance.now();
      if (!token || dueMs > 0) {
        backoff.reset();
        await pause(Math.min(dueMs, refreshCheckMs), options);
        continue;
      }
      const node = endpoints.current;
      try {
        await this.#awaitLogin(node, signal, Infinity);
      } catch (thrown) {
        if (signal.aborted) return;
        const { error, retryable, failOver } = toFailure(thrown, node.url);
        if (!retryable) token.refreshAt = undefined; // repeating a wrong password would lock the user out
        if (failOver) endpoints.failOver(node);
        this.#log.debug(`logging in before the token expires failed: ${error.message}`);
        await pause(Math.max(backoff.next(), error.retryAfterMs), options);
      }
    }
  }

  /**
   * Replaces a login with an ID token after half of its lifetime, at one endpoint after another. It also retries a
   * rejection, because the file may get a new token. It never rejects.
   */
  async #renew(token: Token, lifetimeMs: number): Promise<void> {
    const options = { signal: this.#stopped, background: true };
    await pause(Math.max(lifetimeMs / 2, minRenewalPauseMs), options);
    const { all, current } = this.#endpoints;
    for (let failures = 0; this.#token === token && !this.#stopped.aborted; failures++) {
      const node = all[(all.indexOf(current) + failures) % all.length] as Endpoint;
      try {
        await this.#awaitLogin(node, this.#stopped, Infinity);
      } catch (thrown) {
        const { message } = toFailure(thrown, node.url).error;
        const level = failures > 0 || this.#stopped.aborted ? "debug" : "warn";
        this.#log[level](`cannot renew the login; retrying, and using the current one until it expires: ${message}`);
        await pause(Math.min(Math.max(lifetimeMs / 20, minRenewalPauseMs), maxRenewalPauseMs), options);
      }
    }
  }

  async #awaitLogin(node: Endpoint, signal: Signal, timeoutMs: number): Promise<Token> {
    let login = this.#pending.get(node);
    if (!login && !signal.aborted) {
      login = inBackground(() => this.#logIn(node)).finally(() => this.#pending.delete(node));
      this.#pending.set(node, login);
    }
    if (login && (await settles(login, timeoutMs, { signal }))) return login;
    throw new Failure(createError("UNAVAILABLE", `the login at ${node.url} timed out; it requires a quorum`));
  }

  async #logIn(node: Endpoint): Promise<Token> {
    try {
      const options = { signal: this.#stopped, timeoutMs: loginTimeoutMs };
      const login = this.#login;
      const request = login && "idTokenFile" in login ? { idToken: readIdToken(login.idTokenFile) } : { ...login };
      const { message, headers } = await unary(node, AuthService.method.login, request, options);
      this.#token = { headers: { authorization: `Bearer ${message.token}` } };
      if ("idToken" in request && message.ttl) void this.#renew(this.#token, durationMs(message.ttl));
      else this.#token.refreshAt = message.expires && refreshTime(message.expires.seconds, headers?.date);
    } catch (thrown) {
      const failure = toFailure(thrown, node.url);
      share(failure.error);
      if (failure.error.reason === "OUTCOME_UNKNOWN") {
        throw new Failure(share(createError("UNAVAILABLE", `the login at ${node.url} did not complete`)));
      }
      // Whatever happened to the login, the calls that wait for it were not sent.
      if (failure.error.reason !== "AUTH_DISABLED") throw new Failure(failure.error, { ...failure, unknown: false });
      this.#token = {};
    }
    return this.#token;
  }
}
