import { Code, ConnectError } from "@connectrpc/connect";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { kv } from "../core/api";
import { isUTF8 } from "../core/bytes";
import { goQuote, shellQuote } from "../core/quote";
import { hrefWith, replace, route } from "../core/route";
import { useUnsaved } from "../core/unsaved";
import { CompareOperator, CompareTarget, type KeyValue } from "@conclavehq/client/gen/kv_pb";
import { type Action, ActionButton } from "../ui/action";
import { Diff } from "../ui/diff";
import { Card } from "../ui/parts";
import { Text, textOf } from "../ui/text";

/** A version of a key. Revision 0 stands for a key that does not exist. */
export type Base = Pick<KeyValue, "modRevision" | "value">;

/** Returns why a version cannot be edited in a text area without changing other bytes. */
export function uneditable(key: string, { value }: KeyValue): string | false {
  if (!isUTF8(key) || value?.kind.case === "bytes") return "Only text can be edited here. Use conclave put for binary keys and values.";
  const text = textOf(value);
  return text.includes("\r") && /\r(?!\n)|(?<!\r)\n/.test(text) && "This value mixes line endings, which a browser would change. Use conclave put.";
}

function save(base: Base, text: string, saved: () => void): Action {
  const { namespace, name: key } = route.value;
  const exists = base.modRevision > 0n;
  const input = [`mod(${goQuote(key)}) = "${base.modRevision}"`, "", `put ${exists ? "--ignore-lease " : ""}-- ${goQuote(key)} ${goQuote(text)}`];
  return {
    title: <>Save <Text of={key} chip /></>,
    body: (
      <>
        <p>{exists ? `The value is written only if the key is still at revision ${base.modRevision}. The key keeps its lease.` : "The key is created, without a lease, only if it still does not exist."}</p>
        <Diff from={textOf(base.value)} to={text} />
      </>
    ),
    confirm: "Save value",
    command: () => `printf '%s\\n' ${input.map(shellQuote).join(" ")} | conclave -n ${shellQuote(namespace)} txn`,
    run: async (steps) => {
      const compares = [{ span: { key }, target: CompareTarget.MOD_REVISION, operator: CompareOperator.EQUAL, number: base.modRevision }];
      const put = { key, value: { kind: { case: "text", value: text } }, ignoreLease: exists } as const;
      const { succeeded, revision } = await steps.run((requestId) => kv.txn({ namespace, requestId, compares, success: [{ op: { case: "put", value: put } }] }));
      if (!succeeded) throw new ConnectError(`the key has changed meanwhile, so nothing was written; your text is kept`, Code.Aborted);
      saved();
      replace(hrefWith({ rev: undefined, before: undefined }));
      return `Saved at revision ${revision}.`;
    },
  };
}

interface EditorProps {
  /** The version that the edit began with, and the current one once it is loaded. */
  initial: Base;
  current: Base | undefined;
  onClose: () => void;
}

export function Editor({ initial, current, onClose }: EditorProps): JSX.Element {
  const [base, setBase] = useState(initial);
  const [typed, setTyped] = useState(textOf(initial.value).replaceAll("\r\n", "\n"));
  // A text area has only line feeds.
  const text = textOf(initial.value).includes("\r\n") ? typed.replaceAll("\n", "\r\n") : typed;
  useUnsaved(text !== textOf(initial.value));
  const footer = (
    <>
      <button type="button" class="button end" onClick={onClose}>
        Discard
      </button>
      <ActionButton needs={["write", "key", route.value.name]} unless={base.modRevision > 0n && text === textOf(base.value) && "Nothing has changed."} class="primary" action={() => save(base, text, onClose)}>
        Save…
      </ActionButton>
    </>
  );
  return (
    <Card title={base.modRevision ? `Editing revision ${base.modRevision}` : "Creating the key again"} footer={footer}>
      {current && current.modRevision !== base.modRevision && (
        <div class="part">
          <div class="row buttons">
            <b class="amber">{current.modRevision ? `The key has changed meanwhile, at revision ${current.modRevision}` : "The key was deleted meanwhile"}</b>
            <button type="button" class="button end" onClick={() => setBase(current)}>
              {current.modRevision ? "Replace that version" : "Create it again"}
            </button>
          </div>
          {current.modRevision > 0n && <Diff from={textOf(base.value)} to={textOf(current.value)} />}
        </div>
      )}
      <div class="part">
        <textarea aria-label="Value" spellcheck={false} value={typed} onInput={(event) => setTyped(event.currentTarget.value)} />
      </div>
    </Card>
  );
}
