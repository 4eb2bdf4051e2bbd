import type { Config, Logger } from "../config.js";
import { createError, hasReason, share } from "../errors.js";
import { AuthService } from "../gen/conclave/v1/auth_pb.js";
import { pause, type Signal, settles } from "../util/abort.js";
import { Backoff } from "../util/backoff.js";
import type { Endpoint } from "./endpoints.js";
import { Failure, toFailure } from "./failure.js";
import { unary } from "./unary.js";

/** Leaves time for the password hash, even if the calls that wait for the login have short timeouts. */
const loginTimeoutMs = 10_000;
/** How many new tokens may be rejected in quick succession before a call fails. */
const maxRejections = 5;

/** The result of a login. It has no headers if authentication is disabled. */
interface Token {
  headers?: Record<string, string>;
}

export interface AttemptOptions {
  signal: Signal;
  timeoutMs: number;
  /** Called before a request is resent with a new token. */
  onRejected?: () => void;
}

/** Logs in, and adds the token to requests. */
export class Credentials {
  readonly #login: Config["login"];
  readonly #log: Logger;
  readonly #stopped: Signal;
  /** One login per node, so that a silent node does not delay the calls that have failed over. */
  readonly #pending = new Map<Endpoint, Promise<Token>>();
  #token: Token | undefined;

  constructor(login: Config["login"], log: Logger, stopped: Signal) {
    this.#login = login;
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

  async #awaitLogin(node: Endpoint, signal: Signal, timeoutMs: number): Promise<Token> {
    let login = this.#pending.get(node);
    if (!login && !signal.aborted) {
      login = this.#logIn(node).finally(() => this.#pending.delete(node));
      this.#pending.set(node, login);
    }
    if (login && (await settles(login, timeoutMs, { signal }))) return login;
    throw new Failure(createError("UNAVAILABLE", `the login at ${node.url} timed out; it requires a quorum`));
  }

  async #logIn(node: Endpoint): Promise<Token> {
    try {
      const options = { signal: this.#stopped, timeoutMs: loginTimeoutMs };
      const { message } = await unary(node.connections, AuthService.method.login, { ...this.#login }, options);
      this.#token = { headers: { authorization: `Bearer ${message.token}` } };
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
