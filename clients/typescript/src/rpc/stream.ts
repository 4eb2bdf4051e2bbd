import type {
  DescMessage,
  DescMethodServerStreaming,
  DescMethodStreaming,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
import type { StreamResponse } from "@connectrpc/connect";
import { createAsyncIterable } from "@connectrpc/connect/protocol";
import { createError } from "../errors.js";
import { onAbort, pause, Scope, type Signal } from "../util/abort.js";
import { checkSignal } from "../util/arguments.js";
import { Backoff } from "../util/backoff.js";
import { trafficOf } from "./channel.js";
import type { Endpoint } from "./endpoints.js";
import { Failure, toFailure } from "./failure.js";
import { procedureOf } from "./frames.js";
import { NotUpgraded } from "./http.js";
import { PipedStream } from "./piped.js";
import { takeDescriptor } from "./quota.js";
import type { Rpc } from "./rpc.js";
import { encode } from "./unary.js";

export interface OpenStream<I extends DescMessage, O extends DescMessage> {
  response: StreamResponse<I, O>;
  first: IteratorResult<MessageShape<O>>;
  rest: AsyncIterator<MessageShape<O>>;
}

/**
 * Opens a stream on a connection of its own, and reads its first message, because a rejection arrives in its
 * place. The stream stays open until it ends or the signal aborts. It throws a Failure.
 */
export function openStream<I extends DescMessage, O extends DescMessage>(
  rpc: Rpc,
  node: Endpoint,
  method: DescMethodStreaming<I, O>,
  input: () => AsyncIterable<MessageInitShape<I>>,
  options: { signal: AbortSignal; once?: boolean; headers?: Headers },
): Promise<OpenStream<I, O>> {
  return rpc.credentials.authorize(node, { ...options, timeoutMs: Infinity }, async (token) => {
    const headers = { ...token, ...Object.fromEntries(options.headers ?? []) };
    const response = await node.transport.stream(method, options.signal, undefined, headers, input());
    const rest = response.message[Symbol.asyncIterator]();
    return { response, rest, first: await rest.next() };
  });
}

/** Like `openStream`, for a stream that is reopened when `stream` aborts. It uses a pipeline if it can. */
function openResumable<I extends DescMessage, O extends DescMessage>(
  rpc: Rpc,
  node: Endpoint,
  method: DescMethodServerStreaming<I, O>,
  request: MessageInitShape<I>,
  { stream, background }: { stream: Scope; background?: boolean },
): Promise<Omit<OpenStream<I, O>, "response">> {
  const silent = (): Failure => new Failure(createError("UNAVAILABLE", `no response from ${node.url}: timed out`));
  const timeoutMs = background ? Infinity : rpc.attemptTimeoutMs;
  stream.abortAfter(timeoutMs, silent);
  let admitted = false;
  return rpc.credentials.authorize(node, { signal: stream, timeoutMs: Infinity }, async (token) => {
    const channel = node.channels[trafficOf(method)];
    const pipeline = channel.pipeline(token);
    if (pipeline) {
      const options = { signal: stream, background };
      const rest = new PipedStream(
        pipeline,
        procedureOf(method),
        encode(method.input, request),
        method.output,
        options,
      );
      try {
        return { rest, first: await rest.next() };
      } catch (error) {
        if (!(error instanceof NotUpgraded)) throw error;
      }
    }
    if (!admitted) onAbort(stream, takeDescriptor(node.url, channel.declined));
    admitted = true;
    stream.abortAfter(Infinity); // the wait for a connection says nothing about the node
    const connected = await node.connections.pace(background ? "renewals" : "waits", stream);
    if (!connected) throw stream.reason;
    stream.abortAfter(timeoutMs, silent);
    const transport = background ? node.background : node.transport;
    const response = await transport
      .stream(method, stream.signal, undefined, token, createAsyncIterable([request]))
      .finally(connected);
    const rest = response.message[Symbol.asyncIterator]();
    return { rest, first: await rest.next() };
  });
}

export interface FollowOptions {
  signal?: Signal;
  /** The stream is reopened after this time without a message, to detect a silent node. */
  idleMs?: number;
  /** The stream does not keep the process alive, and relies on other calls to detect a silent node. */
  background?: boolean;
  /** Called whenever a stream has ended, before the next one is opened. */
  onBreak?: () => void;
}

/** Yields the messages of a stream, and reopens it with a new `request()` whenever it breaks. */
export async function* follow<I extends DescMessage, O extends DescMessage>(
  rpc: Rpc,
  method: DescMethodServerStreaming<I, O>,
  request: () => MessageInitShape<I>,
  { signal, idleMs = Infinity, background, onBreak }: FollowOptions,
): AsyncGenerator<{ message: MessageShape<O>; first: boolean }, never> {
  const nodes = rpc.endpoints.all.length;
  const backoff = new Backoff();
  using call = new Scope(checkSignal(signal), rpc.closing);
  for (let misconfigured = 0; ; ) {
    call.throwIfAborted();
    using prepared = await rpc.prepare<I>(method, request(), { signal: call, timeoutMs: Infinity });
    const node = rpc.endpoints.current;
    const opened = performance.now();
    using stream = new Scope(call, node.left);
    let failure: Failure;
    let established = false;
    try {
      const { first, rest } = await openResumable(rpc, node, method, prepared.message, { stream, background });
      established = true;
      for (let next = first; !next.done; next = await rest.next()) {
        stream.abortAfter(Infinity); // the consumer may take any time
        yield { message: next.value, first: next === first };
        stream.abortAfter(idleMs);
      }
      failure = new Failure(createError("UNAVAILABLE", `${node.url} has ended the stream`));
    } catch (thrown) {
      call.throwIfAborted();
      if (stream.aborted && !(stream.reason instanceof Failure)) {
        rpc.log.debug(`${method.name}: reopening the stream at ${rpc.endpoints.current.url}`);
        continue;
      }
      failure = toFailure(stream.aborted ? stream.reason : thrown, node.url);
    } finally {
      stream.abort();
      onBreak?.();
    }

    const lasted = performance.now() - opened > 1000 && !(stream.reason instanceof Failure);
    if (lasted) backoff.reset();
    const { reason, retryAfterMs } = failure.error;
    misconfigured = failure.misconfigured ? misconfigured + 1 : 0;
    // A stream can outlive its token; reopening it logs in again.
    const resumable = failure.retryable || reason === "RESYNC" || (established && reason === "UNAUTHENTICATED");
    if (!resumable || misconfigured >= nodes) throw failure.error;
    // If a background stream opens at no node, more failovers would only disturb other calls.
    if (failure.failOver && !(background && backoff.failures >= nodes)) rpc.endpoints.failOver(node);
    rpc.logRetry(method, failure.error, backoff.failures >= nodes + 4);
    await pause(Math.max(backoff.next(nodes - 1), retryAfterMs), { signal: call, background });
  }
}
