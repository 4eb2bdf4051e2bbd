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
import { type Connections, maxMessageBytes } from "./http.js";

export interface Reply<O extends DescMessage> {
  message: MessageShape<O>;
  headers: IncomingHttpHeaders;
}

/**
 * Makes one unary call of the Connect protocol. Connect's own transport, which the streams use, needs several
 * times the CPU time per call, and that delays every hand-off of a lock.
 */
export async function unary<I extends DescMessage, O extends DescMessage>(
  connections: Connections,
  method: DescMethodUnary<I, O>,
  message: MessageInitShape<I>,
  options: { signal: Signal; timeoutMs: number | undefined; headers?: Record<string, string> },
): Promise<Reply<O>> {
  const body = encode(method.input, message);
  const sent: Record<string, string> = {
    ...options.headers,
    "content-type": contentTypeUnaryProto,
    "connect-protocol-version": "1",
  };
  using call = new Scope(options.signal);
  if (options.timeoutMs !== undefined) {
    sent["connect-timeout-ms"] = String(options.timeoutMs);
    call.abortAfter(options.timeoutMs, () => new Error("timed out"));
  }
  const path = `/${method.parent.typeName}/${method.name}`;
  const { status, headers, body: received } = await connections.post(path, sent, body, call);
  if (status !== 200) {
    throw errorFromJsonBytes(received, undefined, new ConnectError(`HTTP ${status}`, codeFromHttpStatus(status)));
  }
  const type = headers["content-type"];
  if (type !== contentTypeUnaryProto) throw new ConnectError(`unsupported content type ${type}`);
  return { message: fromBinary(method.output, received), headers };
}

function encode<I extends DescMessage>(schema: I, message: MessageInitShape<I>): Uint8Array {
  let body: Uint8Array;
  try {
    body = toBinary(schema, create(schema, message));
  } catch (error) {
    throw createError("INVALID_ARGUMENT", `cannot encode the request: ${messageOf(error)}`, { cause: error });
  }
  if (body.length > maxMessageBytes) throw createError("TOO_LARGE", `the request has ${body.length} bytes; split it`);
  return body;
}
