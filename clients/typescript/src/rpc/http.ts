import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { TLSSocket } from "node:tls";
import { ConnectError } from "@connectrpc/connect";
import type { UniversalClientRequest, UniversalClientResponse } from "@connectrpc/connect/protocol";
import { errorFromJsonBytes } from "@connectrpc/connect/protocol-connect";
import { messageOf } from "../errors.js";
import { onAbort, type Signal } from "../util/abort.js";
import { Quota } from "./quota.js";
import { Resolver } from "./resolver.js";
import { TlsAgent, type TlsSource } from "./tls.js";

export const maxMessageBytes = 64 << 20;
/** Nodes close idle connections after two minutes. Closing them first avoids a race with a new request. */
const idleTimeoutMs = 60_000;

/** Only a stream in the foreground keeps the process alive. */
export type StreamKind = "foreground" | "background" | "presence";

/** Renewals never share a connection or a queue with the application's calls. */
export type Traffic = "calls" | "renewals";

const pipelinePath = "/conclave.v1.PipelineService/Pipeline";
const pipelineProtocol = "conclave-pipeline";

export interface HttpResponse {
  status: number;
  headers: http.IncomingHttpHeaders;
  body: Uint8Array;
}

/** A request that failed without a response. */
export class NetworkError extends Error {
  /** Whether the server may have received the request. */
  readonly sent: boolean;
  /** Whether the TLS handshake was rejected, which a retry does not fix. */
  readonly tls: boolean;

  constructor(cause: NodeJS.ErrnoException, connected: boolean) {
    // OpenSSL surrounds the description with codes and source positions.
    super(/:SSL routines:[^:]*:([^:]+)/.exec(cause.message)?.[1] ?? (cause.message || cause.code), { cause });
    // With TLS 1.3, a rejected client certificate is reported after the handshake.
    this.tls = connected
      ? /^ERR_SSL_.*ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(cause.code ?? "")
      : /CERT|_SSL_|_TLS_|SIGNATURE|^EPROTO$/.test(cause.code ?? "");
    this.sent = connected && !this.tls;
  }
}

/** A request that no pipeline has carried. Plain HTTP serves it, or shows what is wrong. */
export class NotUpgraded extends Error {
  /** Whether the next upgrade would be declined too. */
  readonly lasts: boolean;

  constructor(status?: number) {
    super("the connection was not upgraded");
    // These come from a node that is stopping, or from a proxy without a node.
    this.lasts = status !== undefined && ![429, 502, 503, 504].includes(status);
  }
}

/** The HTTP/1.1 connections to one node. */
export class Connections {
  readonly baseUrl: string;
  readonly #agent: http.Agent;
  /** Renewals keep their own connections, so that they need no handshake after a burst of waits. */
  readonly #renewals: http.Agent;
  /** Each presence stream and pipeline has a new connection, which may reach another node. Only its owner closes it. */
  readonly #single: http.Agent;
  /** A burst of TLS handshakes would block the event loop, and with it the renewals. A release passes those of waits. */
  readonly #handshakes = { calls: new Quota(4), waits: new Quota(4) };
  readonly #target: http.RequestOptions;

  constructor(endpoint: string, tls: TlsSource | undefined) {
    const socketPath = /^unix:\/\/(.+)/.exec(endpoint)?.[1];
    this.baseUrl = socketPath ? "http://localhost" : endpoint;
    const { protocol, hostname, port } = new URL(this.baseUrl);
    const pooled = { keepAlive: true, keepAliveMsecs: 15_000, timeout: idleTimeoutMs, noDelay: true };
    const createAgent = (options: http.AgentOptions): http.Agent => {
      if (protocol !== "https:") return new http.Agent(options);
      return tls ? new TlsAgent(options, tls) : new https.Agent(options);
    };
    this.#agent = createAgent(pooled);
    this.#renewals = createAgent(pooled);
    this.#single = createAgent({ noDelay: true });
    const host = hostname.replace(/^\[|\]$/g, "");
    const { lookup } = new Resolver();
    lookup(host, {}, () => {}); // for a later failover; a connection reports its own error
    this.#target = { protocol, host, port, socketPath, lookup };
  }

  /** Waits until a request may connect. It resolves to a function for the handshake's end, unless the signal aborts. */
  async pace(traffic: Traffic | "waits", signal: Signal): Promise<(() => void) | undefined> {
    const paced = this.#agent instanceof https.Agent && traffic !== "renewals";
    return paced ? await this.#handshakes[traffic].take(signal) : () => {};
  }

  /** Sends a request, and reads the whole response. */
  post(
    traffic: Traffic,
    path: string,
    headers: http.OutgoingHttpHeaders,
    body: Uint8Array,
    signal: Signal,
    onConnected: () => void,
  ): Promise<HttpResponse> {
    const agent = traffic === "renewals" ? this.#renewals : this.#agent;
    return new Promise((resolve, reject) => {
      const outgoing = this.#request({ agent, path, headers }, reject, onConnected);
      outgoing.on(
        "close",
        onAbort(signal, () => outgoing.destroy(new Error(messageOf(signal.reason)))),
      );
      outgoing.on("response", (incoming) => {
        const chunks: Buffer[] = [];
        let size = 0;
        incoming.on("data", (chunk: Buffer) => {
          chunks.push(chunk);
          size += chunk.length;
          if (size > maxMessageBytes) outgoing.destroy(new Error("the response is too large"));
        });
        incoming.on("error", (error) => reject(new NetworkError(error, true)));
        incoming.on("end", () => {
          // Buffer.concat would share its memory with unrelated data, which the values of keys would expose.
          const whole = new Uint8Array(size);
          chunks.reduce((offset, chunk) => offset + chunk.copy(whole, offset), 0);
          resolve({ status: incoming.statusCode ?? 0, headers: incoming.headers, body: whole });
        });
      });
      outgoing.end(body);
    });
  }

  /** @internal Opens a stream for Connect. */
  async stream(request: UniversalClientRequest, kind: StreamKind): Promise<UniversalClientResponse> {
    const body = await readBody(request.body);
    request.signal?.throwIfAborted();
    return new Promise((resolve, reject) => {
      const agent = kind === "presence" ? this.#single : this.#agent;
      const path = request.url.slice(this.baseUrl.length);
      const outgoing = this.#request({ agent, path, headers: Object.fromEntries(request.header) }, reject);
      let response: http.IncomingMessage | undefined;
      if (kind !== "foreground") outgoing.on("socket", (socket) => socket.unref());
      outgoing.on("response", (incoming) => {
        response = incoming;
        const header = toHeaders(incoming.headers);
        resolve({ status: incoming.statusCode ?? 0, header, body: incoming, trailer: new Headers() });
      });
      // The signal belongs to this call, and Connect also aborts it after a success.
      request.signal?.addEventListener("abort", () => {
        if (!response?.readableEnded) outgoing.destroy();
      });
      if (body instanceof Readable) body.on("error", (error) => outgoing.destroy(error)).pipe(outgoing);
      else outgoing.end(body);
    });
  }

  /** Opens a connection for a pipeline. */
  upgrade(
    token: http.OutgoingHttpHeaders | undefined,
    signal: Signal,
    onSocket: (socket: Socket) => void,
  ): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const headers = { ...token, connection: "Upgrade", upgrade: pipelineProtocol };
      const outgoing = this.#request({ agent: this.#single, method: "GET", path: pipelinePath, headers }, (error) =>
        reject(error.sent ? new NotUpgraded() : error),
      );
      onAbort(signal, () => outgoing.destroy());
      outgoing.on("socket", onSocket).on("response", (incoming) => void whyNotUpgraded(incoming).then(reject));
      outgoing.on("upgrade", (incoming, socket, head) => {
        if (incoming.headers.upgrade !== pipelineProtocol) return reject(new NotUpgraded(incoming.statusCode));
        socket.unshift(head);
        resolve(socket);
      });
      outgoing.end();
    });
  }

  closeIdle(): void {
    for (const agent of [this.#agent, this.#renewals]) {
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    }
  }

  close(): void {
    this.#agent.destroy();
    this.#renewals.destroy();
  }

  #request(
    options: http.RequestOptions,
    fail: (error: NetworkError) => void,
    onConnected?: () => void,
  ): http.ClientRequest {
    const outgoing = http.request({ ...this.#target, method: "POST", ...options });
    let connected = false;
    const connect = (): void => {
      connected = true;
      onConnected?.();
    };
    outgoing.on("socket", (socket) => {
      if (outgoing.reusedSocket) connect();
      else socket.once(socket instanceof TLSSocket ? "secureConnect" : "connect", connect);
    });
    return outgoing.on("error", (error) => fail(new NetworkError(error, connected)));
  }
}

/** A node that rejects a token or is full would do the same for each request. It never rejects. */
async function whyNotUpgraded(response: http.IncomingMessage): Promise<Error> {
  const { statusCode, headers } = response;
  if (headers["content-type"]?.startsWith("application/json")) {
    try {
      const error = errorFromJsonBytes(await buffer(response), undefined, new ConnectError(""));
      if (error.details.length > 0) return error;
    } catch {
      // It is a proxy's page.
    }
  }
  return new NotUpgraded(statusCode);
}

export function toHeaders(received: http.IncomingHttpHeaders): Headers {
  return new Headers(Object.entries(received).map(([name, value]): [string, string] => [name, String(value)]));
}

/** Returns a body of one chunk as bytes, so that it is sent in one packet with the headers. */
async function readBody(body: AsyncIterable<Uint8Array> | undefined): Promise<Uint8Array | Readable | undefined> {
  if (!body) return undefined;
  const chunks = body[Symbol.asyncIterator]();
  const first = await chunks.next();
  if (first.done) return undefined;
  const second = await chunks.next();
  if (second.done) return first.value;
  return Readable.from(
    (async function* () {
      yield* [first.value, second.value];
      yield* { [Symbol.asyncIterator]: () => chunks };
    })(),
  );
}
