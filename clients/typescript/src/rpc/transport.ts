import type { DescMessage, DescMethod, DescMethodStreaming, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { StreamResponse, Transport } from "@connectrpc/connect";
import { createAsyncIterable } from "@connectrpc/connect/protocol";
import { createError } from "../errors.js";
import { pause, Scope } from "../util/abort.js";
import { Attempts } from "./attempts.js";
import { toFailure } from "./failure.js";
import { toHeaders } from "./http.js";
import type { Rpc, SendOptions } from "./rpc.js";
import { type OpenStream, openStream } from "./stream.js";

/** Returns the Connect transport of the low-level clients. */
export function createApiTransport(rpc: Rpc): Transport {
  return {
    async unary(method, signal, timeoutMs, header, input) {
      const blocks = isBlocking(method, input);
      const { message, headers } = await rpc.exchange(method, input, {
        signal,
        blocks,
        timeoutMs: timeoutMs ?? (blocks ? Infinity : undefined),
        headers: header ? new Headers(header) : undefined,
      });
      return {
        stream: false,
        service: method.parent,
        method,
        message,
        header: toHeaders(headers ?? {}),
        trailer: new Headers(),
      };
    },
    stream(method, signal, timeoutMs, header, input) {
      return stream(rpc, method, input, { signal, timeoutMs, headers: header ? new Headers(header) : undefined });
    },
  };
}

function isBlocking(method: DescMethod, request: { wait?: unknown; waitForever?: unknown } | object): boolean {
  if (method.name === "TakeRate") return false; // its caller does the waiting
  return ("wait" in request && !!request.wait) || ("waitForever" in request && !!request.waitForever);
}

/** Retries a server stream until its first message. Later failures are the caller's to handle. */
async function stream<I extends DescMessage, O extends DescMessage>(
  rpc: Rpc,
  method: DescMethodStreaming<I, O>,
  input: AsyncIterable<MessageInitShape<I>>,
  options: SendOptions,
): Promise<StreamResponse<I, O>> {
  if (method.methodKind === "bidi_streaming") {
    throw createError("UNIMPLEMENTED", `${method.name} is a bidirectional stream, which this client does not support`);
  }
  const once = method.methodKind === "client_streaming"; // its input cannot be replayed
  const requests: MessageInitShape<I>[] = [];
  if (!once) for await (const request of input) requests.push((await rpc.prepare<I>(method, request, options)).message);
  const replay = (): AsyncIterable<MessageInitShape<I>> => (once ? input : createAsyncIterable(requests));

  const attempts = new Attempts(once ? "repeated" : "none");
  const deadline = performance.now() + rpc.timeoutMs;
  const call = new Scope(options.signal, rpc.closing);
  call.abortAfter(options.timeoutMs ?? Infinity, () => createError("UNAVAILABLE", `${method.name} timed out`));
  try {
    while (!call.aborted) {
      const node = rpc.endpoints.current;
      try {
        const open = await openStream(rpc, node, method, replay, { ...options, signal: call.signal, once });
        return { ...open.response, message: messages(open, call, node.url) };
      } catch (thrown) {
        const failure = toFailure(thrown, node.url);
        if (failure.unknown) attempts.mayHaveApplied();
        if (call.aborted) break;
        if (failure.failOver) rpc.endpoints.failOver(node);
        const delay = attempts.failed(failure, rpc.endpoints.all.length);
        if (once || performance.now() + delay > deadline) throw attempts.timedOut();
        rpc.logRetry(method, failure.error, false);
        await pause(delay, { signal: call.signal });
      }
    }
    throw attempts.aborted(call.signal);
  } catch (error) {
    call[Symbol.dispose]();
    throw error;
  }
}

async function* messages<I extends DescMessage, O extends DescMessage>(
  { first, rest }: OpenStream<I, O>,
  call: Scope,
  url: string,
): AsyncGenerator<MessageShape<O>> {
  try {
    for (let next = first; !next.done; next = await rest.next()) yield next.value;
  } catch (thrown) {
    throw call.aborted ? call.signal.reason : toFailure(thrown, url).error;
  } finally {
    call.abort();
    call[Symbol.dispose]();
  }
}
