// Numbers, sizes and durations as text.

const grouped = new Intl.NumberFormat("en-US");

export function number(n: bigint | number): string {
  return grouped.format(n);
}

/** Returns a count in at most five characters, such as 48k. */
export function compact(n: bigint | number): string {
  const value = Number(n);
  if (value < 10_000) return number(n);
  return value < 999_500 ? `${Math.round(value / 1e3)}k` : `${Number((value / 1e6).toFixed(1))}M`;
}

export function rate(perSecond: number): string {
  return perSecond < 10 ? String(Number(perSecond.toFixed(1))) : number(Math.round(perSecond));
}

export function plural(n: bigint | number, one: string, many = `${one}s`): string {
  return `${number(n)} ${Number(n) === 1 ? one : many}`;
}

export function size(bytes: bigint | number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, Number(bytes))) / 10));
  const value = Number(bytes) / 1024 ** power;
  return power === 0 ? plural(bytes, "byte") : `${Number(value.toFixed(value < 10 ? 1 : 0))} ${"KMGT"[power - 1]}iB`;
}

export function duration(ms: number): string {
  const s = Math.floor(Math.max(0, ms) / 1000);
  const pair = (large: number, unit: string, small: number, smallUnit: string): string =>
    `${Math.floor(large)}${unit} ${String(Math.floor(small)).padStart(2, "0")}${smallUnit}`;
  if (ms > 0 && ms < 100) return `${Number(ms.toFixed(ms < 10 ? 1 : 0))}ms`;
  if (s < 10) return `${Number((Math.max(0, ms) / 1000).toFixed(1))}s`;
  if (s < 60) return `${s}s`;
  if (s < 3600) return pair(s / 60, "m", s % 60, "s");
  return s < 86_400 ? pair(s / 3600, "h", (s % 3600) / 60, "m") : pair(s / 86_400, "d", (s % 86_400) / 3600, "h");
}

/** Returns a Timestamp or a Duration in milliseconds, 0 if it is absent. */
export function millis(value: { seconds: bigint; nanos: number } | undefined): number {
  return value ? Number(value.seconds) * 1000 + value.nanos / 1e6 : 0;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
