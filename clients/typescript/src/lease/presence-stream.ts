import type { MessageInitShape } from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";
import { createAsyncIterable } from "@connectrpc/connect/protocol";
import { type ConclaveError, createError, hasReason } from "../errors.js";
import { LeaseService, type WatchLeaseRequestSchema, type WatchLeaseResponse } from "../gen/conclave/v1/lease_pb.js";
import type { Endpoint } from "../rpc/endpoints.js";
import { toFailure } from "../rpc/failure.js";
import { NetworkError } from "../rpc/http.js";
import type { Rpc } from "../rpc/rpc.js";
import { Scope } from "../util/abort.js";

/** The end of a request. */
export interface End {
  error: ConclaveError;
  /** Whether a node may report the stream as closed: the request was sent, and no node has explained its end. */
  breaks: boolean;
}

/** One request for a presence stream, on a connection of its own. It does not keep the process alive. */
export class PresenceStream {
  readonly endpoint: Endpoint;
  readonly #scope: Scope;
  #messages: AsyncIterator<WatchLeaseResponse> | undefined;
  #sent = false;

  constructor(endpoint: Endpoint, closed: Scope) {
    this.endpoint = endpoint;
    this.#scope = new Scope(closed);
  }

  /** Returns the first message. It sends nothing unless the request is still `wanted` after a login. It never rejects. */
  async open(
    rpc: Rpc,
    request: MessageInitShape<typeof WatchLeaseRequestSchema>,
    timeoutMs: number,
    wanted: () => boolean,
  ): Promise<WatchLeaseResponse | End> {
    const { endpoint } = this;
    const { signal } = this.#scope;
    const abandon = (): void => {
      endpoint.silentAt = performance.now();
      this.#scope.abort(new Error("timed out"));
    };
    const timer = setTimeout(abandon, timeoutMs).unref();
    try {
      return await rpc.credentials.authorize(endpoint, { signal, timeoutMs: Infinity, once: true }, async (token) => {
        if (!wanted()) throw createError("UNAVAILABLE", "the attempt was postponed");
        this.#sent = true;
        const input = createAsyncIterable([request]);
        const response = await endpoint.presence
          .stream(LeaseService.method.watchLease, signal, undefined, token, input)
          .catch((thrown) => {
            const { cause } = ConnectError.from(thrown);
            if (cause instanceof NetworkError) this.#sent = cause.sent;
            throw thrown;
          });
        endpoint.silentAt = -Infinity;
        this.#messages = response.message[Symbol.asyncIterator]();
        return await this.#read();
      });
    } catch (thrown) {
      return this.#end(thrown);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Returns the next message. It never rejects. */
  next(): Promise<WatchLeaseResponse | End> {
    return this.#read().catch((thrown) => this.#end(thrown));
  }

  close(): void {
    this.#scope.abort();
    this.#scope[Symbol.dispose]();
  }

  async #read(): Promise<WatchLeaseResponse> {
    const next = await this.#messages?.next();
    if (!next || next.done) throw createError("UNAVAILABLE", `${this.endpoint.url} has ended the stream`);
    return next.value;
  }

  #end(thrown: unknown): End {
    const { error } = toFailure(thrown, this.endpoint.url);
    const explained = error.info !== undefined && !hasReason(error, "OUTCOME_UNKNOWN", "WRONG_STATE");
    this.close();
    return { error, breaks: this.#sent && !explained };
  }
}
