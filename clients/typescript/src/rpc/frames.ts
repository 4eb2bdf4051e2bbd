import { create, type DescMethod, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  type Call,
  PipelineRequestSchema,
  type PipelineResponse,
  PipelineResponseSchema,
  Procedure,
} from "../gen/conclave/v1/pipeline_pb.js";
import { maxMessageBytes } from "./http.js";

/** A zero byte, and the length of the message. */
const headerBytes = 5;

const procedures = new Map<DescMethod, Procedure>();

/** Returns the number of a method in a pipeline, or 0 if it has none. */
export function procedureOf(method: DescMethod): Procedure {
  let procedure = procedures.get(method);
  if (procedure === undefined) {
    const name = `${method.parent.name.replace(/Service$/, "")}_${method.name.replace(/(?<=[a-z])(?=[A-Z])/g, "_")}`;
    procedure = Procedure[name.toUpperCase() as keyof typeof Procedure] ?? Procedure.UNSPECIFIED;
    procedures.set(method, procedure);
  }
  return procedure;
}

export function toFrame(calls: Call[]): Buffer {
  const request = create(PipelineRequestSchema);
  request.calls = calls;
  const message = toBinary(PipelineRequestSchema, request);
  const frame = Buffer.allocUnsafe(headerBytes + message.length);
  frame.writeUInt32BE(message.length, frame.writeUInt8(0));
  frame.set(message, headerBytes);
  return frame;
}

/** Splits the bytes from a node into its messages. */
export class FrameReader {
  #chunks: Buffer[] = [];
  #size = 0;
  #needed = headerBytes;

  /** Returns the messages that a chunk completes. Their bytes share memory. It throws if one is malformed. */
  read(chunk: Buffer): PipelineResponse[] {
    const messages: PipelineResponse[] = [];
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    if (this.#size < this.#needed) return messages;
    let rest = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    for (this.#needed = headerBytes; rest.length >= headerBytes; this.#needed = headerBytes) {
      this.#needed += rest.readUInt32BE(1);
      if (rest[0] !== 0 || this.#needed > maxMessageBytes) throw new Error("the response is malformed or too large");
      if (rest.length < this.#needed) break;
      const message = new Uint8Array(rest.buffer, rest.byteOffset + headerBytes, this.#needed - headerBytes);
      messages.push(fromBinary(PipelineResponseSchema, message));
      rest = rest.subarray(this.#needed);
    }
    this.#chunks = rest.length > 0 ? [rest] : [];
    this.#size = rest.length;
    return messages;
  }
}
