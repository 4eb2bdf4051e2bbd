import { isIP } from "node:net";
import { Readable } from "node:stream";
import { followService, type Instance, toInstance } from "./discovery.js";
import { createError, messageOf, share } from "./errors.js";
import type { Instance as InstanceMessage } from "./gen/conclave/v1/registry_pb.js";
import type { InstancePool } from "./instance-pool.js";
import { checkOptions, knownOptions } from "./options.js";
import type { Rpc } from "./rpc/rpc.js";
import { pause, type Signal, settles } from "./util/abort.js";
import { checkSignal, defined } from "./util/arguments.js";
import { inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";

/** Keeps a request that crashes its server from crashing all of them. */
const maxReplays = 2;

export interface BalancerOptions {
  /** It gets all requests while one of its instances is usable and responds. */
  zone?: string;
  /** Only the instances whose metadata has these entries get requests. */
  where?: Record<string, string>;
}

export interface PickOptions {
  /** The IDs of instances to skip. */
  exclude?: readonly string[];
  signal?: AbortSignal;
}

/**
 * Spreads requests over the instances of a service, by weight. It follows the service from its first use until the
 * client is closed, and keeps its last list during an outage. While no instance is usable, it keeps using those whose
 * sessions only expired.
 */
export class Balancer {
  readonly service: string;
  readonly #rpc: Rpc;
  readonly #pool: InstancePool;
  #listed = false;
  #fallingBack = false;
  /** Resolves with the first list or error. */
  #known: Promise<void> | undefined;
  #error: unknown;

  constructor(rpc: Rpc, service: string, pool: InstancePool) {
    this.service = service;
    this.#pool = pool;
    this.#rpc = rpc;
  }

  /** Returns a serving instance, or else one with a warning. It rejects with an `UnavailableError` if there is none. */
  async pick(options: PickOptions = {}): Promise<Instance> {
    checkOptions("pick", options, knownOptions.pick);
    await this.#awaitList(checkSignal(options.signal));
    const instance = this.#choose(({ id }) => !options.exclude?.includes(id));
    if (!instance) throw this.#noInstance();
    return { ...toInstance(instance), metadata: { ...instance.metadata } };
  }

  /**
   * Is `fetch`, with an instance in place of the URL's host. A path such as `/users` uses http. Redirects are not
   * followed by default.
   *
   * A request moves to the next instance if it cannot connect. One that may have arrived is sent again at most
   * twice, and only if it is a GET, HEAD or OPTIONS, or has an Idempotency-Key. A stream as the body is sent once.
   */
  readonly fetch = async (input: string | URL | Request, options: RequestInit = {}): Promise<Response> => {
    const given = typeof input === "object" && "url" in input ? input : undefined;
    const url = new URL(given?.url ?? String(input), "http://service");
    const init: RequestInit = { redirect: "manual", ...(given && (await initOf(given))), ...defined(options) };
    await this.#awaitList(init.signal ?? undefined);
    const streamed = Symbol.asyncIterator in Object(init.body);
    let sourceFailed = false;
    // fetch rejects a stream that was read before, but only if it sees that stream.
    if (streamed && !isUsed(init.body))
      init.body = watched(init.body as AsyncIterable<Uint8Array>, () => (sourceFailed = true));
    const tried = new Set<string>();
    let replays = isIdempotent(init) ? maxReplays : 0;
    let failure: unknown;
    for (;;) {
      const address = this.#choose((instance) => !tried.has(instance.address))?.address;
      if (address === undefined) throw failure ?? this.#noInstance();
      tried.add(address);
      const target = `${url.protocol}//${address}${url.pathname}${url.search}`;
      if (!/^[^/?#@\\]+$/.test(address) || !URL.canParse(target)) {
        this.#avoid(address, "the address is not HOST:PORT");
        continue;
      }
      const began = performance.now();
      this.#pool.sent(address, began);
      try {
        const response = await fetch(target, init);
        this.#pool.responded(address, performance.now() - began);
        return response;
      } catch (error) {
        if (init.signal?.aborted) throw error;
        this.#pool.withdraw(address);
        const { message, cause } = Object(error);
        if (message !== "fetch failed" || sourceFailed || !isFaultOf(new URL(target), cause)) throw error;
        this.#avoid(address, cause?.message || cause?.code || message);
        // After a redirect, the connection that failed may not be the first.
        const unsent = init.redirect !== "follow" && failedToConnect(cause);
        if (streamed || (!unsent && replays-- <= 0)) throw error;
        failure = error;
      }
    }
  };

  #noInstance(): Error {
    return createError("UNAVAILABLE", `no instance of service "${this.service}" is serving`);
  }

  async #awaitList(signal: Signal | undefined): Promise<void> {
    this.#known ??= new Promise((resolve) => void inBackground(() => this.#follow(resolve)));
    if (!this.#listed) await settles(this.#known, this.#rpc.timeoutMs, { signal });
    signal?.throwIfAborted();
    this.#rpc.closing.throwIfAborted();
    if (this.#listed) return;
    throw this.#error ?? createError("UNAVAILABLE", `cannot list service "${this.service}": no node has responded`);
  }

  /** Keeps the list current. It never rejects. */
  async #follow(known: () => void): Promise<void> {
    const { closing: signal, log } = this.#rpc;
    for (const backoff = new Backoff(); !signal.aborted; await pause(backoff.next(), { signal })) {
      try {
        for await (const { message } of followService(this.#rpc, this.service, undefined)) {
          this.#pool.apply(message, performance.now());
          this.#listed = true;
          if (this.#pool.hasListed) this.#fallingBack = false;
          known();
          backoff.reset();
        }
      } catch (error) {
        this.#error = share(error);
        known();
        if (!signal.aborted) log.warn(`the list of service "${this.service}" is stale, retrying: ${messageOf(error)}`);
      }
    }
    known();
  }

  #choose(eligible: (instance: InstanceMessage) => boolean): InstanceMessage | undefined {
    const instance = this.#pool.choose(performance.now(), eligible);
    if (instance && !this.#pool.hasListed && !this.#fallingBack) {
      this.#fallingBack = true;
      this.#rpc.log.warn(`service "${this.service}" has no usable instance; using those whose sessions have expired`);
      this.#rpc.telemetry?.lost({ type: "conclave.service.lost", name: this.service }, this.#noInstance());
    }
    return instance;
  }

  #avoid(address: string, why: string): void {
    if (this.#pool.failed(address, performance.now()))
      this.#rpc.log.warn(`${address} of service "${this.service}" is unreachable: ${why}`);
  }
}

/** Buffers the body, so that it can be sent again. */
async function initOf(request: Request): Promise<RequestInit> {
  const { method, headers, signal } = request;
  return { method, headers, signal, body: request.body && (await request.arrayBuffer()) };
}

function isIdempotent({ method = "GET", headers }: RequestInit): boolean {
  const all = new Headers(headers);
  return /^(GET|HEAD|OPTIONS)$/i.test(method) || all.has("idempotency-key") || all.has("x-idempotency-key");
}

/**
 * Reports whether a socket, DNS, TLS, protocol or timeout error of an instance has caused a failure. Node.js uses the
 * same error for the caller's mistakes, such as a forbidden header, and for rejected redirects.
 */
function isFaultOf(instance: URL, cause: unknown): boolean {
  const { code, name, syscall, errors, socket, hostname, ...peer } = Object(cause);
  if (Array.isArray(errors)) return errors.some((each) => isFaultOf(instance, each));
  // A redirect may have led to another server.
  const host = instance.hostname.replace(/^\[|\]$/g, "");
  const { address = socket?.remoteAddress, port = socket?.remotePort } = peer;
  if (hostname && hostname !== host) return false;
  if (address && isIP(host) === 4 && address !== host) return false;
  if (port && Number(port) !== Number(instance.port || (instance.protocol === "https:" ? 443 : 80))) return false;
  if (failedToConnect(cause) || name === "HTTPParserError") return true;
  if (/^UND_ERR_(SOCKET|HEADERS_TIMEOUT)$|CERT|_SSL_|_TLS_|SIGNATURE|_CA$|^EPROTO$/.test(code)) return true;
  return syscall !== undefined || /^E(CONNRESET|PIPE|TIMEDOUT)$/.test(code);
}

function isUsed(body: unknown): boolean {
  return Object(body).locked === true || Readable.isDisturbed(body as Readable);
}

/** Passes a body on, and reports a failure of its source, which may look like one of the instance. */
async function* watched(body: AsyncIterable<Uint8Array>, failed: () => void): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of body) if (chunk.length !== 0) yield chunk; // fetch would hang at an empty one
  } catch (error) {
    failed();
    throw error;
  }
}

function failedToConnect(cause: unknown): boolean {
  const { code, message, syscall, errors } = Object(cause);
  if (Array.isArray(errors)) return errors.every(failedToConnect); // one for each IP address of a host
  if (message === "bad port") return true; // fetch blocks some ports, such as 6000
  return code === "UND_ERR_CONNECT_TIMEOUT" || syscall === "connect" || syscall === "getaddrinfo";
}
