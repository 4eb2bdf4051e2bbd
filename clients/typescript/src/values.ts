import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Value, ValueSchema } from "./gen/conclave/v1/types_pb.js";
import { describe, invalid } from "./util/arguments.js";

/** The content of a key, or the value of a leader. */
export type Data = string | Uint8Array;

export function toValue(data: Data): MessageInitShape<typeof ValueSchema> {
  if (typeof data === "string") return { kind: { case: "text", value: data } };
  if (data instanceof Uint8Array) return { kind: { case: "bytes", value: data } };
  throw invalid(`a value must be a string or a Uint8Array, not ${describe(data)}; use JSON.stringify for other types`);
}

/** Bytes that are not UTF-8 become U+FFFD. */
export function textOf(value: Value | undefined): string {
  if (value?.kind.case === "bytes") return new TextDecoder().decode(value.kind.value);
  return value?.kind.case === "text" ? value.kind.value : "";
}

export function bytesOf(value: Value | undefined): Uint8Array {
  return value?.kind.case === "bytes" ? value.kind.value : new TextEncoder().encode(textOf(value));
}
