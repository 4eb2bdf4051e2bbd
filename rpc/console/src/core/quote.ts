// Users' text is made visible for the page, and quoted for commands.
import { hex, toBytes } from "./bytes";

/** A joiner is a part of the spelling between two emoji, and after a letter of a script that joins its letters. */
const spelling = /(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}]\ufe0f?)\u200d\p{Extended_Pictographic}|(?<=[\p{scx=Arab}\p{scx=Deva}\p{scx=Beng}\p{scx=Mlym}\p{scx=Sinh}])[\u200c\u200d]\p{L}/u;

/** Other control and format characters, line separators, and bytes that are not UTF-8. */
export const invisible = new RegExp(`(?!${spelling.source})([\\p{Cc}\\p{Cf}\\p{Cs}\\p{Zl}\\p{Zp}])`, "gu");

const named: Record<string, string> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

function escapeBytes(char: string): string {
  return named[char] ?? [...toBytes(char)].map((byte) => `\\x${hex(byte)}`).join("");
}

/** Returns how the page shows an invisible character. */
export function escapeChar(char: string): string {
  const code = char.codePointAt(0) ?? 0;
  return code < 0x80 || (code >= 0xdc80 && code <= 0xdcff) ? escapeBytes(char) : `\\u{${code.toString(16)}}`;
}

/** Returns text without invisible characters, for titles and labels. */
export function visible(text: string): string {
  return text.replace(invisible, escapeChar);
}

/** Quotes one word for a shell. A word with invisible characters needs the $'…' of bash, zsh or POSIX 2024. */
export function shellQuote(word: string): string {
  if (/^[\w\-./:@%+,]+$/.test(word)) return word;
  if (word.search(invisible) < 0) return `'${word.replaceAll("'", "'\\''")}'`;
  // Octal escapes have a fixed length, so that a digit after one is not a part of it.
  const octal = (char: string): string => [...toBytes(char)].map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
  return `$'${word.replace(/[\\']/g, "\\$&").replace(invisible, octal)}'`;
}

/** Quotes text as a Go string, as the input of conclave txn has it. */
export function goQuote(text: string): string {
  return `"${text.replace(/[\\"]/g, "\\$&").replace(invisible, escapeBytes)}"`;
}

export type Flags = Record<string, string | bigint | number | undefined>;

/** Returns a command line of the CLI. rest is not quoted. Arguments that look like flags come after --. */
export function commandLine(namespace: string, command: string, args: string[], flags: Flags = {}, rest = ""): string {
  const options = Object.entries(flags).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}`, shellQuote(String(value))]));
  const quoted = args.map(shellQuote);
  const restIsFlag = /^--\w/.test(rest);
  const words = args.some((arg) => arg.startsWith("-"))
    ? [...options, restIsFlag ? rest : "", "--", ...quoted, restIsFlag ? "" : rest]
    : [...quoted, ...options, rest];
  return ["conclave", "-n", shellQuote(namespace), command, ...words].filter(Boolean).join(" ");
}
