import { checkMs, invalid } from "../util/arguments.js";

export const defaultTtlMs = 10_000;
const maxTtlMs = 86_400_000;
const minGraceMs = 50;

/** The validated settings of a session. */
export interface LeaseSettings {
  ttlMs: number;
  releaseOnDisconnectMs: number | undefined;
}

export function checkGrace(graceMs: number | undefined): number | undefined {
  return graceMs === undefined ? undefined : checkMs("releaseOnDisconnectMs", graceMs, minGraceMs, maxTtlMs / 2);
}

export function checkSettings(ttl: number | undefined, grace: number | undefined): LeaseSettings {
  const ttlMs = checkMs("ttlMs", ttl ?? defaultTtlMs, 100, maxTtlMs);
  const graceMs = checkGrace(grace);
  if (graceMs !== undefined && graceMs > ttlMs / 2) {
    throw invalid(
      `releaseOnDisconnectMs must be at most half the TTL of ${ttlMs} ms, not ${graceMs}; lower it, or raise ttlMs`,
    );
  }
  return { ttlMs, releaseOnDisconnectMs: graceMs };
}
