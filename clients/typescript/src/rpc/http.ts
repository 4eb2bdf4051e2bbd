import http from "node:http";
import https from "node:https";
import { Readable } from "node:stream";
import { type SecureContext, TLSSocket } from "node:tls";
import type { UniversalClientRequest, UniversalClientResponse } from "@connectrpc/connect/protocol";

/** Nodes close idle connections after two minutes. Closing them first avoids a race with a new request. */
const idleTimeoutMs = 60_000;

/** A request that failed without a response. */
export class NetworkError extends Error {
  /** Whether the server may have received the request. */
  readonly sent: boolean;
  /** Whether the TLS handshake was rejected, which a retry does not fix. */
  readonly tls: boolean;

  constructor(cause: NodeJS.ErrnoException, connected: boolean) {
    super((cause.message || cause.code || "").trim(), { cause });
    // With TLS 1.3, a rejected client certificate is reported after the handshake.
    this.tls = connected
      ? /^ERR_SSL_.*ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(cause.code ?? "")
      : /CERT|_SSL_|_TLS_|SIGNATURE|^EPROTO$/.test(cause.code ?? "");
    this.sent = connected && !this.tls;
  }
}

/** Keep-alive HTTP/1.1 connections to one node. Their number is unlimited, so waits never delay a renewal. */
export class Connections {
  readonly baseUrl: string;
  readonly #agent: http.Agent;
  readonly #target: http.RequestOptions;

  constructor(endpoint: string, secureContext: SecureContext | undefined) {
    const socketPath = /^unix:\/\/(.+)/.exec(endpoint)?.[1];
    this.baseUrl = socketPath ? "http://localhost" : endpoint;
    const { protocol, hostname, port } = new URL(this.baseUrl);
    const options = { keepAlive: true, keepAliveMsecs: 15_000, timeout: idleTimeoutMs, noDelay: true };
    this.#agent = protocol === "https:" ? new https.Agent({ ...options, secureContext }) : new http.Agent(options);
    this.#target = { agent: this.#agent, protocol, host: hostname.replace(/^\[|\]$/g, ""), port, socketPath };
  }

  /** Sends a request. In the background, its connection does not keep the process alive. */
  async send(request: UniversalClientRequest, background: boolean): Promise<UniversalClientResponse> {
    const body = await readBody(request.body);
    request.signal?.throwIfAborted();
    return new Promise((resolve, reject) => {
      const outgoing = http.request({
        ...this.#target,
        method: request.method,
        path: request.url.slice(this.baseUrl.length),
        headers: Object.fromEntries(request.header),
      });
      let connected = false;
      let response: http.IncomingMessage | undefined;
      outgoing.on("socket", (socket) => {
        if (background) socket.unref();
        connected = outgoing.reusedSocket;
        if (connected) return;
        socket.once(socket instanceof TLSSocket ? "secureConnect" : "connect", () => {
          connected = true;
        });
      });
      outgoing.on("error", (error) => reject(new NetworkError(error, connected)));
      outgoing.on("response", (incoming) => {
        response = incoming;
        resolve({ status: incoming.statusCode ?? 0, header: headersOf(incoming), body: incoming, trailer });
      });
      // The signal belongs to this call, and Connect also aborts it after a success.
      request.signal?.addEventListener("abort", () => {
        if (!response?.readableEnded) outgoing.destroy();
      });
      if (body instanceof Readable) body.on("error", (error) => outgoing.destroy(error)).pipe(outgoing);
      else outgoing.end(body);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** The Connect protocol does not use HTTP trailers. */
const trailer = new Headers();

function headersOf(response: http.IncomingMessage): Headers {
  const headers = new Headers();
  for (const [name, value] of Object.entries(response.headers)) headers.set(name, String(value));
  return headers;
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
