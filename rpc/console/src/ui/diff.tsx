import { diffArrays, diffChars } from "diff";
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { plural } from "../core/format";
import { Text } from "./text";

/** The most lines that are shown of each change, and the most characters of each line. */
const maxLines = 200;
const maxLineLength = 20_000;
/** Texts that differ in more lines are shown as replaced, because the search takes quadratic time. */
const maxEditLength = 1000;
const context = 2;
/** The unchanged characters that are shown on each side of a change within a line. */
const margin = 60;

function shorten(lines: string[], head: number, tail: number, what: string): string[] {
  const omitted = lines.length - head - tail;
  return omitted > 1 ? [...lines.slice(0, head), `… ${plural(omitted, what)}`, ...lines.slice(lines.length - tail)] : lines;
}

type Piece = [text: string, changed: boolean];

/** Returns a line in pieces, by what differs from another. If there are many changes, one piece covers them all. */
function piecesOf(line: string, other: string): Piece[] {
  const changes = diffChars(other, line, { maxEditLength: maxEditLength / 5 });
  if (changes) return changes.map(({ value, added, removed }) => (removed ? ["", true] : [value, added]));
  let [head, tail] = [0, 0];
  while (head < line.length && line[head] === other[head]) head++;
  while (tail < Math.min(line.length, other.length) - head && line.at(-1 - tail) === other.at(-1 - tail)) tail++;
  return [[line.slice(0, head), false], [line.slice(head, line.length - tail), true], [line.slice(line.length - tail), false]];
}

function omit(text: string, kept: number): string {
  return text.length > 3 * kept ? `${text.slice(0, kept)} … ${plural(text.length - 2 * kept, "character")} … ${text.slice(-kept)}` : text;
}

/** Shows a line. If it replaces another or is replaced by it, the changes are marked, and long unchanged parts are omitted. */
function Line({ text, other }: { text: string; other: string | undefined }): JSX.Element {
  const pieces = useMemo(() => (other === undefined ? undefined : piecesOf(text, other)), [text, other]);
  if (!pieces) return <Text of={omit(text, maxLineLength / 2)} multiline />;
  return <>{pieces.map(([piece, changed]) => (changed ? <mark><Text of={omit(piece, maxLineLength / 2)} multiline /></mark> : <Text of={omit(piece, margin)} multiline />))}</>;
}

/** Shows the lines that differ, with a few around them. */
export function Diff({ from, to }: { from: string; to: string }): JSX.Element {
  const [a, b] = [from.split("\n"), to.split("\n")];
  const changes = diffArrays(a, b, { maxEditLength }) ?? [
    { value: a, added: false, removed: true },
    { value: b, added: true, removed: false },
  ];
  return (
    <pre class="diff" tabIndex={0}>
      {changes.map(({ value, added, removed }, i) => {
        const lines = added || removed ? shorten(value, maxLines, 0, "more line") : shorten(value, i > 0 ? context : 0, i < changes.length - 1 ? context : 0, "unchanged line");
        const opposite = added && changes[i - 1]?.removed ? changes[i - 1] : removed && changes[i + 1]?.added ? changes[i + 1] : undefined;
        return lines.map((line, n) => (
          <div class={added ? "added" : removed ? "removed" : undefined}>
            {added ? "+" : removed ? "-" : " "} <Line text={line} other={n < maxLines ? opposite?.value[n] : undefined} />
          </div>
        ));
      })}
    </pre>
  );
}
