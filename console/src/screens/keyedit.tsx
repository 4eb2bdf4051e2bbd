import { Code, ConnectError } from "@connectrpc/connect";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { kv } from "../core/api";
import { isUTF8 } from "../core/bytes";
import { plural } from "../core/format";
import { goQuote, shellQuote } from "../core/quote";
import { route } from "../core/route";
import { CompareOperator, CompareTarget, type KeyValue } from "@conclavehq/client/gen/kv_pb";
import { type Action, ActionButton } from "../ui/action";
import { Card } from "../ui/parts";
import { Text, textOf } from "../ui/text";

/** The most lines of each side of a difference, and the most characters of each. */
const maxLines = 200;
const maxLineLength = 1000;

/** Shows the lines from the first to the last that differ, with two of context. */
export function Diff({ from, to }: { from: string; to: string }): JSX.Element {
  const [a, b] = [from.split("\n"), to.split("\n")];
  const shortest = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shortest && a[head] === b[head]) head++;
  while (tail < shortest - head && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const show = (lines: string[], sign: string, kind?: string): JSX.Element[] =>
    [...lines.slice(0, maxLines), ...(lines.length > maxLines ? [`… and ${plural(lines.length - maxLines, "more line")}`] : [])].map((line) => (
      <div class={kind}>
        {sign} <Text of={line.length > maxLineLength ? `${line.slice(0, maxLineLength)}…` : line} multiline />
      </div>
    ));
  return (
    <pre class="diff" tabIndex={0}>
      {show(a.slice(Math.max(0, head - 2), head), " ")}
      {show(a.slice(head, a.length - tail), "-", "removed")}
      {show(b.slice(head, b.length - tail), "+", "added")}
      {show(a.slice(a.length - tail, a.length - tail + 2), " ")}
    </pre>
  );
}

/** Returns why a version cannot be edited in a text area without changing other bytes. */
export function uneditable(key: string, { value }: KeyValue): string | false {
  if (!isUTF8(key) || value?.kind.case === "bytes") return "Only text can be edited here. Use conclave put for binary keys and values.";
  const text = textOf(value);
  return text.includes("\r") && /\r(?!\n)|(?<!\r)\n/.test(text) && "This value mixes line endings, which a browser would change. Use conclave put.";
}

function save(base: KeyValue, text: string, saved: () => void): Action {
  const { namespace, name: key } = route.value;
  const input = [`mod(${goQuote(key)}) = "${base.modRevision}"`, "", `put --ignore-lease -- ${goQuote(key)} ${goQuote(text)}`];
  return {
    title: <>Save <Text of={key} chip /></>,
    body: (
      <>
        <p>The value is written only if the key is still at revision {String(base.modRevision)}. The key keeps its lease.</p>
        <Diff from={textOf(base.value)} to={text} />
      </>
    ),
    confirm: "Save value",
    command: () => `printf '%s\\n' ${input.map(shellQuote).join(" ")} | conclave -n ${shellQuote(namespace)} txn`,
    run: async (steps) => {
      const compares = [{ span: { key }, target: CompareTarget.MOD_REVISION, operator: CompareOperator.EQUAL, number: base.modRevision }];
      const put = { key, value: { kind: { case: "text", value: text } }, ignoreLease: true } as const;
      const { succeeded, revision } = await steps.run((requestId) => kv.txn({ namespace, requestId, compares, success: [{ op: { case: "put", value: put } }] }));
      if (!succeeded) throw new ConnectError(`the key has changed since revision ${base.modRevision}, so nothing was written; your text is kept`, Code.Aborted);
      saved();
      return `Saved at revision ${revision}.`;
    },
  };
}

interface EditorProps {
  /** The version that the edit began with, and the current one if the key exists. */
  initial: KeyValue;
  current: KeyValue | undefined;
  onClose: () => void;
}

export function Editor({ initial, current, onClose }: EditorProps): JSX.Element {
  const [base, setBase] = useState(initial);
  const [typed, setTyped] = useState(textOf(initial.value).replaceAll("\r\n", "\n"));
  // A text area has only line feeds.
  const text = textOf(initial.value).includes("\r\n") ? typed.replaceAll("\n", "\r\n") : typed;
  const footer = (
    <>
      <button type="button" class="button end" onClick={onClose}>
        Discard
      </button>
      <ActionButton needs={["write", "key", route.value.name]} unless={text === textOf(base.value) && "Nothing has changed."} class="primary" action={() => save(base, text, onClose)}>
        Save…
      </ActionButton>
    </>
  );
  return (
    <Card title={`Editing revision ${base.modRevision}`} footer={footer}>
      {current && current.modRevision > base.modRevision && (
        <div class="part">
          <div class="row">
            <b class="amber">The key has changed meanwhile, at revision {String(current.modRevision)}</b>
            <button type="button" class="button end" onClick={() => setBase(current)}>
              Replace that version
            </button>
          </div>
          <Diff from={textOf(base.value)} to={textOf(current.value)} />
        </div>
      )}
      <div class="part">
        <textarea aria-label="Value" spellcheck={false} value={typed} onInput={(event) => setTyped(event.currentTarget.value)} />
      </div>
    </Card>
  );
}
