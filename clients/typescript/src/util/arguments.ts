import { type Duration, durationFromMs } from "@bufbuild/protobuf/wkt";
import { type ConclaveError, createError } from "../errors.js";
import type { Signal } from "./abort.js";

export function invalid(message: string, cause?: unknown): ConclaveError {
  return createError("INVALID_ARGUMENT", message, { cause });
}

/** Describes a rejected argument without its content, which may be secret or large. */
export function describe(value: unknown): string {
  if (value === "") return "an empty string";
  if (value === undefined || value === null || typeof value === "number") return String(value);
  return `a value of type ${typeof value}`;
}

/** Copies the properties that have a value, including inherited ones, so that `undefined` overrides no default. */
export function defined<T extends object>(options: T | undefined): T {
  const entries: [string, unknown][] = [];
  for (const name in options) if (options[name] !== undefined) entries.push([name, options[name]]);
  return Object.fromEntries(entries) as T;
}

export function checkString(what: string, value: string): string {
  if (typeof value !== "string") throw invalid(`${what} must be a string, not ${describe(value)}`);
  // Encoding would replace it, so different names would become equal.
  if (/\p{Surrogate}/u.test(value)) throw invalid(`${what} contains an unpaired surrogate`);
  return value;
}

export function checkName(what: string, value: string): string {
  if (checkString(what, value) === "") throw invalid(`${what} must not be empty`);
  return value;
}

export function checkFunction(what: string, value: unknown): void {
  if (typeof value !== "function") throw invalid(`${what} must be a function, not ${describe(value)}`);
}

export function checkSignal(signal: Signal | undefined): Signal | undefined {
  if (signal === undefined || typeof signal?.aborted === "boolean") return signal;
  throw invalid(`signal must be an AbortSignal, not ${describe(signal)}`);
}

/** Checks a number of milliseconds, and rounds it up. */
export function checkMs(what: string, value: number, min = 0, max = Infinity): number {
  if (typeof value === "number" && value >= min && value <= max) return Math.ceil(value);
  const range = max === Infinity ? `at least ${min}` : `from ${min} to ${max}`;
  throw invalid(`${what} must be a number of milliseconds, ${range}, not ${describe(value)}`);
}

export function checkCount(what: string, value: number): number {
  if (Number.isSafeInteger(value) && value >= 1) return value;
  throw invalid(`${what} must be a positive integer, not ${describe(value)}`);
}

export function toInt64(what: string, value: number | bigint): bigint {
  if (typeof value === "bigint" ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value)) {
    return BigInt(value);
  }
  throw invalid(`${what} must be a safe integer or a 64-bit bigint, not ${describe(value)}`);
}

export function optionalInt64(what: string, value: number | bigint | undefined): bigint | undefined {
  return value === undefined ? undefined : toInt64(what, value);
}

export function optionalDuration(what: string, ms: number | undefined): Duration | undefined {
  return ms === undefined ? undefined : durationFromMs(checkMs(what, ms, 0, Number.MAX_SAFE_INTEGER));
}
