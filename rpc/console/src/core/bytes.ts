// Keys are arbitrary bytes. As a string, a byte that is not valid UTF-8 is a lone surrogate from
// U+DC80 to U+DCFF, so that every key has a string and a URL.

const encoder = new TextEncoder();
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const escaped = /([\udc80-\udcff])/u;

function tryDecode(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}

export function fromBytes(bytes: Uint8Array): string {
  const whole = tryDecode(bytes);
  if (whole !== undefined) return whole;
  let text = "";
  for (let i = 0; i < bytes.length; ) {
    const first = bytes[i] ?? 0;
    const size = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const char = tryDecode(bytes.subarray(i, i + size));
    text += char ?? String.fromCharCode(0xdc00 + first);
    i += char === undefined ? 1 : size;
  }
  return text;
}

export function toBytes(text: string): Uint8Array {
  return Uint8Array.from(text.split(escaped).flatMap((part, i) => (i % 2 ? [part.charCodeAt(0) - 0xdc00] : [...encoder.encode(part)])));
}

export function isUTF8(text: string): boolean {
  return !escaped.test(text);
}

/** Compares two byte strings as the server orders names. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const i = a.findIndex((byte, at) => byte !== b[at]);
  return i < 0 ? a.length - b.length : (a[i] ?? 0) - (b[i] ?? -1);
}

export function hex(byte: number): string {
  return byte.toString(16).padStart(2, "0");
}

/** Encodes text for a part of a URL. Slashes stay readable. */
export function toURL(text: string): string {
  return text.replace(/[^\w\-.~/:@]/gu, (char) => [...toBytes(char)].map((byte) => `%${hex(byte).toUpperCase()}`).join(""));
}

export function fromURL(text: string): string {
  return text.replace(/(?:%[0-9a-f]{2})+/gi, (run) => fromBytes(Uint8Array.from(run.slice(1).split("%"), (byte) => Number.parseInt(byte, 16))));
}
