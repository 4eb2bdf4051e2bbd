// Ages use the node's clock, because the browser's may differ.
import { signal } from "@preact/signals";

/** The node's time at the last response. It stands still while the data is not current. */
export const now = signal(Date.now());

/** Whether times are shown in UTC. The choice is remembered. */
export const utc = signal(localStorage.getItem("conclave.utc") === "true");

export function setUTC(on: boolean): void {
  localStorage.setItem("conclave.utc", String(on));
  utc.value = on;
}

const formats = new Map<string, Intl.DateTimeFormat>();

function format(ms: number, options: Intl.DateTimeFormatOptions, zone = utc.value ? "UTC" : undefined): string {
  const key = JSON.stringify([options, zone]);
  const known = formats.get(key) ?? new Intl.DateTimeFormat("sv-SE", { ...options, timeZone: zone }); // ISO 8601
  formats.set(key, known);
  return known.format(ms);
}

/** Returns a time of day, with its date if that is not today. */
export function clock(ms: number, seconds = true): string {
  const day = format(ms, { dateStyle: "short" });
  const time = format(ms, { timeStyle: seconds ? "medium" : "short" });
  return day === format(now.value, { dateStyle: "short" }) ? time : `${day} ${time}`;
}

/** Returns a date and time in a schedule's zone, or in the reader's if the browser does not know it. */
export function clockIn(ms: number, zone: string): string {
  try {
    return `${format(ms, { dateStyle: "short", timeStyle: "medium" }, zone)} ${zone}`;
  } catch {
    return clock(ms);
  }
}
