import { messageOf } from "./errors.js";
import type { Value } from "./gen/conclave/v1/types_pb.js";
import { describe, invalid } from "./util/arguments.js";
import { bytesOf, type Data, textOf } from "./values.js";

/** How a queue encodes the data of its jobs. */
export type QueueFormat = "json" | "text" | "bytes";

export interface Codec {
  encode(data: unknown): Data;
  /** Throws a `SyntaxError` for another format, and `INVALID_ARGUMENT` rather than round an integer. */
  decode(body: Value | undefined): unknown;
}

export const codecs: Record<QueueFormat, Codec> = {
  json: { encode: toJson, decode: fromJson },
  text: { encode: (data) => data as Data, decode: textOf },
  bytes: { encode: (data) => data as Data, decode: bytesOf },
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
