// The two kinds of requests in a pipeline. Each copies its responses, whose values would expose the rest of a frame.
import { type DescMessage, fromBinary, type MessageShape } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import { messageOf } from "../errors.js";
import type { CallError, Procedure, Reply } from "../gen/conclave/v1/pipeline_pb.js";
import { onAbort, type Signal } from "../util/abort.js";
import { NetworkError, NotUpgraded } from "./http.js";
import { type Exchange, fromCallError, type Pipeline } from "./pipeline.js";

/** How much of a stream is consumed before the node is told. It sends four times as much ahead. */
const creditCost = 64n << 10n;

/** A node's pipeline may lack a procedure that the node has. */
function toError(error: CallError): unknown {
  return error.code === Code.Unimplemented && !error.info?.reason ? new NotUpgraded() : fromCallError(error);
}

export interface PipedResponse {
  body: Uint8Array;
  leaderUrls: string[];
}

/** Makes one unary call. */
export function pipedCall(
  pipeline: Pipeline,
  procedure: Procedure,
  request: Uint8Array,
  { signal, timeoutMs }: { signal: Signal; timeoutMs: number | undefined },
): Promise<PipedResponse> {
  return new Promise((resolve, reject) => {
    const end = (): void => {
      clearTimeout(timer);
      unsubscribe?.();
    };
    const exchange: Exchange = {
      procedure,
      request,
      deadline: timeoutMs === undefined ? Infinity : performance.now() + timeoutMs,
      streams: false,
      background: false,
      id: 0,
      sentAt: 0,
      receive({ response, error }, leaderUrls) {
        end();
        if (error) reject(toError(error));
        else resolve({ body: response.slice(), leaderUrls });
      },
      fail(error) {
        end();
        reject(error);
      },
    };
    const giveUp = (timedOut: boolean): void => {
      pipeline.cancel(exchange, timedOut);
      exchange.fail(new NetworkError(new Error(timedOut ? "timed out" : messageOf(signal.reason)), exchange.id !== 0));
    };
    const timer = timeoutMs === undefined ? undefined : setTimeout(giveUp, timeoutMs, true);
    let unsubscribe: (() => void) | undefined;
    pipeline.add(exchange);
    unsubscribe = onAbort(signal, () => giveUp(false));
  });
}

/** A server stream. It stays open until it ends or the signal aborts, and buffers only what the node may send ahead. */
export class PipedStream<O extends DescMessage> implements Exchange, AsyncIterator<MessageShape<O>> {
  readonly procedure: Procedure;
  readonly request: Uint8Array;
  readonly deadline = Infinity;
  readonly streams = true;
  readonly background: boolean;
  id = 0;
  sentAt = 0;
  readonly #pipeline: Pipeline;
  readonly #schema: O;
  readonly #unread: { body: Uint8Array; cost: bigint }[] = [];
  #consumed = 0n;
  #end: { error?: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(
    pipeline: Pipeline,
    procedure: Procedure,
    request: Uint8Array,
    schema: O,
    { signal, background = false }: { signal: Signal; background?: boolean },
  ) {
    this.procedure = procedure;
    this.request = request;
    this.background = background;
    this.#pipeline = pipeline;
    this.#schema = schema;
    pipeline.add(this);
    onAbort(signal, () => {
      pipeline.cancel(this);
      this.#unread.length = 0;
      this.fail(signal.reason);
    });
  }

  receive({ response, more, cost, error }: Reply): void {
    if (more) this.#unread.push({ body: response.slice(), cost });
    else this.#end = { error: error && toError(error) };
    this.#wake?.();
  }

  fail(error: unknown): void {
    this.#end = { error };
    this.#wake?.();
  }

  async next(): Promise<IteratorResult<MessageShape<O>>> {
    if (this.#unread.length === 0 && !this.#end) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const message = this.#unread.shift();
    if (!message) {
      if (this.#end?.error !== undefined) throw this.#end.error;
      return { done: true, value: undefined };
    }
    this.#consumed += message.cost;
    if (this.#consumed >= creditCost) {
      this.#pipeline.consumed(this, this.#consumed);
      this.#consumed = 0n;
    }
    return { done: false, value: fromBinary(this.#schema, message.body) };
  }
}
