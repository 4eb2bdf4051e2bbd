import { isUtf8 } from "node:buffer";
import { messageOf } from "./errors.js";
import type { Value } from "./gen/conclave/v1/types_pb.js";
import { describe, invalid } from "./util/arguments.js";
import { bytesOf, type Data, textOf } from "./values.js";

/** How a queue encodes the data of its jobs. */
export type QueueFormat = "json" | "text" | "bytes";

/** It marks a string that a reader would otherwise take for JSON. Stored jobs have `string` or `text` in it. */
export const formatHeader = "conclave-format";

interface Body {
  body?: Value | undefined;
  headers: Record<string, string>;
}

/** The decoders throw a `SyntaxError` for another format, and `INVALID_ARGUMENT` rather than change the data. */
export interface Codec {
  /** For results. */
  encode(data: unknown): Data;
  decode(value: Value | undefined): unknown;
  encodeBody(data: unknown): { body: Data; headers?: Record<string, string> };
  decodeBody(job: Body): unknown;
}

function unchanged(decode: Codec["decode"]): Codec {
  return {
    encode: (data) => data as Data,
    decode,
    encodeBody: (data) => ({ body: data as Data }),
    decodeBody: ({ body }) => decode(body),
  };
}

export const codecs: Record<QueueFormat, Codec> = {
  json: { encode: toJson, decode: fromJson, encodeBody: toBody, decodeBody: fromBody },
  text: unchanged(textOf),
  bytes: unchanged(bytesOf),
};

export function codecFor(format: QueueFormat = "json"): Codec {
  if (!Object.hasOwn(codecs, format)) throw invalid('format must be "json", "text" or "bytes"');
  return codecs[format];
}

function toJson(data: unknown): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(data);
  } catch (error) {
    throw invalid(`cannot encode the job as JSON: ${messageOf(error)}`, error);
  }
  if (text === undefined) throw invalid(`cannot encode ${describe(data)} as JSON`);
  return text;
}

function fromJson(body: Value | undefined): unknown {
  const text = textOf(body);
  if (text === "") return undefined; // as from a schedule without a body
  return parseExactly(text, 'set the queue\'s format to "text"');
}

/** Matches all JSON. It spares most other text a `SyntaxError`, which costs as much as a job. */
const mayBeJson = /^\s*(["[{]|(-?\d[\d.e+-]*|true|false|null)\s*$)/i;

function isJson(text: string): boolean {
  if (!mayBeJson.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** A string is stored as its text, as in the other clients, unless only JSON can represent it. */
function toBody(data: unknown): ReturnType<Codec["encodeBody"]> {
  if (typeof data !== "string" || /\p{Surrogate}/u.test(data)) return { body: toJson(data) };
  const ambiguous = data === "" || /^["[{]/.test(data) || isJson(data);
  return ambiguous ? { body: data, headers: { [formatHeader]: "string" } } : { body: data };
}

function fromBody({ body, headers }: Body): unknown {
  if (body?.kind.case === "bytes" && !isUtf8(body.kind.value)) {
    throw invalid("the job's body is not text; set the queue's format to \"bytes\"");
  }
  const text = textOf(body);
  if (headers[formatHeader] || (text !== "" && !mayBeJson.test(text))) return text;
  try {
    return fromJson(body);
  } catch (error) {
    if (error instanceof SyntaxError && !/^[[{]/.test(text)) return text;
    throw error;
  }
}

/** Parses JSON, but rounds no integer. The remedy says how to get the text. */
export function parseExactly(json: string, remedy: string): unknown {
  const data: unknown = JSON.parse(json);
  if (hasRoundedInteger(json))
    throw invalid(`the JSON has an integer that is too large for a number; send it as a string, or ${remedy}`);
  return data;
}

/** Reports whether valid JSON has an integer that a number would print with other digits. */
function hasRoundedInteger(json: string): boolean {
  if (!/[\d.]{16}/.test(json)) return false;
  const withoutStrings = json.replace(/\\./g, "").replace(/"[^"]*"/g, "");
  return (withoutStrings.match(/\d[\d.e+-]*/gi) ?? []).some((text) => {
    const number = Number(text);
    if (number <= Number.MAX_SAFE_INTEGER) return false;
    // With a point or an exponent, it counts only if it is whole, and in the range of 64-bit IDs.
    if (!/^\d+$/.test(text) && (number >= 2 ** 64 || significantDigits(text).length > String(number).length))
      return false;
    return significantDigits(text) !== significantDigits(String(number));
  });
}

function significantDigits(number: string): string {
  return /[1-9](\d*[1-9])?/.exec(number.replace(/e.*|\./gi, ""))?.[0] ?? "";
}
