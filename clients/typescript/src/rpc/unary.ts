import type { IncomingHttpHeaders } from "node:http";
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";
import { codeFromHttpStatus, contentTypeUnaryProto, errorFromJsonBytes } from "@connectrpc/connect/protocol-connect";
import { createError, messageOf } from "../errors.js";
import { Scope, type Signal } from "../util/abort.js";
import { trafficOf } from "./channel.js";
import type { Endpoint } from "./endpoints.js";
import { toFailure } from "./failure.js";
import { procedureOf } from "./frames.js";
import { maxMessageBytes, NotUpgraded } from "./http.js";
import { pipedCall } from "./piped.js";
import { takeDescriptor } from "./quota.js";

/** A larger request would delay the others in a pipeline. */
const maxPipedBytes = 256 << 10;
/** How long a wait over plain HTTP goes without a response. Proxies count a longer one as a failure. */
const longestSilenceMs = 10_000;
/** When the node ends such an attempt, so that its response arrives in time. */
const nodeTimeoutMs = 8500;
/** A node that has stepped aside takes no pipeline, but serves calls of these. A login also needs its headers. */
const plainServices = new Set([
  "AuthService",
  "ClusterService",
  "InspectService",
  "PlacementService",
  "UpgradeService",
]);

export interface Reply<O extends DescMessage> {
  message: MessageShape<O>;
  /** The client URLs of the leader, if that is another node. */
  leaderUrls: string[];
  /** A pipeline has none. */
  headers?: IncomingHttpHeaders;
}

export interface UnaryOptions {
  signal: Signal;
  timeoutMs: number | undefined;
  /** When the whole call ends, if that is later than this attempt. */
  callDeadline?: number;
  token?: Record<string, string>;
  /** The application's own headers. */
  headers?: Headers;
  /** Set if the node may not respond for a long time. If it aborts, the caller resends the request at once. */
  wait?: Scope;
}

/** Makes one unary call at a node, in a pipeline if it can. */
export async function unary<I extends DescMessage, O extends DescMessage>(
  node: Endpoint,
  method: DescMethodUnary<I, O>,
  message: MessageInitShape<I>,
  options: UnaryOptions,
): Promise<Reply<O>> {
  const request = encode(method.input, message);
  const procedure = procedureOf(method);
  const fits =
    procedure && request.length <= maxPipedBytes && !options.headers && !plainServices.has(method.parent.name);
  const pipeline = fits && node.channels[trafficOf(method)].pipeline(options.token);
  const deadline = performance.now() + (options.timeoutMs ?? Infinity);
  if (pipeline) {
    try {
      const { body, leaderUrls } = await pipedCall(pipeline, procedure, request, options);
      return { message: fromBinary(method.output, body), leaderUrls };
    } catch (error) {
      if (!(error instanceof NotUpgraded)) throw error;
    }
  }
  return await post(node, method, request, deadline, options);
}

/** Makes a call of the Connect protocol. Connect's own transport needs several times the CPU time. */
async function post<I extends DescMessage, O extends DescMessage>(
  node: Endpoint,
  method: DescMethodUnary<I, O>,
  request: Uint8Array,
  deadline: number,
  options: UnaryOptions,
): Promise<Reply<O>> {
  const traffic = trafficOf(method);
  const queued = performance.now();
  const { callDeadline = deadline, wait } = options;
  using queue = new Scope(options.signal, node.left);
  queue.abortAfter(Math.max(1, Math.ceil(callDeadline - queued)));
  const end = wait ? takeDescriptor(node.url, node.channels.calls.declined) : await node.quotas[traffic].take(queue);
  const connected = end && (await node.connections.pace(wait ? "waits" : traffic, queue));
  if (!end || !connected) {
    end?.();
    throw createError("OVERLOADED", `all of this client's connections to ${node.url} are in use`);
  }
  // If the time in the queue counted, each attempt of a burst would begin too late to succeed.
  const began = performance.now();
  const leftMs = Math.max(1, Math.ceil(Math.min(deadline - queued, callDeadline - began)));
  const cut = wait !== undefined && leftMs > longestSilenceMs;
  using call = new Scope(options.signal);
  call.abortAfter(cut ? longestSilenceMs : leftMs, () => new Error("timed out"));
  try {
    const sent: Record<string, string> = {
      ...options.token,
      ...(options.headers && Object.fromEntries(options.headers)),
      "content-type": contentTypeUnaryProto,
      "connect-protocol-version": "1",
    };
    const limitMs = cut ? nodeTimeoutMs : leftMs;
    if (limitMs !== Infinity) sent["connect-timeout-ms"] = String(limitMs);
    const path = `/${method.parent.typeName}/${method.name}`;
    const { status, headers, body } = await node.connections.post(traffic, path, sent, request, call, connected);
    if (status !== 200) {
      throw errorFromJsonBytes(body, undefined, new ConnectError(`HTTP ${status}`, codeFromHttpStatus(status)));
    }
    const type = headers["content-type"];
    if (type !== contentTypeUnaryProto) throw new ConnectError(`unsupported content type ${type}`);
    node.servedAt = performance.now();
    const leaderUrls = headers["conclave-leader"]?.toString().split(",") ?? [];
    return { message: fromBinary(method.output, body), leaderUrls, headers };
  } catch (error) {
    const failure = toFailure(error, node.url);
    // A node that ends the attempt in time is not at fault.
    if (cut && failure.retryable && !call.aborted && performance.now() - began > nodeTimeoutMs * 0.9) wait.abort();
    throw failure;
  } finally {
    connected();
    end();
  }
}

export function encode<I extends DescMessage>(schema: I, message: MessageInitShape<I>): Uint8Array {
  let body: Uint8Array;
  try {
    body = toBinary(schema, create(schema, message));
  } catch (error) {
    throw createError("INVALID_ARGUMENT", `cannot encode the request: ${messageOf(error)}`, { cause: error });
  }
  if (body.length > maxMessageBytes) throw createError("TOO_LARGE", `the request has ${body.length} bytes; split it`);
  return body;
}
