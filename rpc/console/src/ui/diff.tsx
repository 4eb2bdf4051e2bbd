import { diffArrays } from "diff";
import type { JSX } from "preact";
import { plural } from "../core/format";
import { Text } from "./text";

/** The most lines that are shown of each change, and the most characters of each line. */
const maxLines = 200;
const maxLineLength = 20_000;
/** Texts that differ in more lines are shown as replaced, because the search takes quadratic time. */
const maxEditLength = 1000;
const context = 2;

function shorten(lines: string[], head: number, tail: number, what: string): string[] {
  const omitted = lines.length - head - tail;
  return omitted > 1 ? [...lines.slice(0, head), `… ${plural(omitted, what)}`, ...lines.slice(lines.length - tail)] : lines;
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
        return lines.map((line) => (
          <div class={added ? "added" : removed ? "removed" : undefined}>
            {added ? "+" : removed ? "-" : " "} <Text of={line.length > maxLineLength ? `${line.slice(0, maxLineLength)}…` : line} multiline />
          </div>
        ));
      })}
    </pre>
  );
}
