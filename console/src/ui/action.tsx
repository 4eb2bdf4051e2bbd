// An action asks for confirmation, and acts on what was shown when its dialog opened.
import { ConnectError } from "@connectrpc/connect";
import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { describe, isTemporary } from "../core/api";
import { hex } from "../core/bytes";
import { capitalize } from "../core/format";
import { refresh } from "../core/poll";
import { may, permissions, type Right, stale } from "../core/state";
import { Dialog } from "./dialog";
import { Command, notify } from "./parts";
import { Text } from "./text";

/** Numbers the requests of one action. A step that failed is repeated with the same ID, and so takes effect once. */
export class Steps {
  readonly #client = `console-${[...crypto.getRandomValues(new Uint8Array(12))].map(hex).join("")}`;
  #sequence = 1n;

  async run<T>(call: (requestId: { client: string; sequence: bigint; doneBelow: bigint }) => Promise<T>): Promise<T> {
    const response = await call({ client: this.#client, sequence: this.#sequence, doneBelow: this.#sequence });
    this.#sequence++;
    return response;
  }
}

export interface Action {
  title: ComponentChildren;
  /** What it does, and to which token, term or revision. */
  body: ComponentChildren;
  confirm: string;
  destructive?: boolean;
  reason?: "required" | "optional";
  /** The equivalent command line. */
  command: (reason: string | undefined) => string;
  /** Acts, and returns the outcome as a sentence. After an error, it may be called again. */
  run: (steps: Steps, reason: string, progress: (text: string) => void) => Promise<string>;
}

export const pending = signal<{ action: Action; steps: Steps } | undefined>(undefined);

/** Returns the name that is recorded with a forced action. */
export function actor(): string {
  return permissions.value?.user || "console";
}

interface ActionButtonProps {
  needs: [right: Right, thing: string, name: string];
  /** Why the action is not possible now. */
  unless?: string | false;
  class?: string;
  /** One of these two is set. */
  action?: () => Action;
  onClick?: () => void;
  children: ComponentChildren;
}

/** A button that stays focusable while it is disabled, so that it can say why. */
export function ActionButton({ needs: [right, thing, name], unless, class: extra = "", action, onClick, children }: ActionButtonProps): JSX.Element {
  const why = stale.value
    ? "Actions are disabled while the data is not current."
    : may(right, thing, name)
      ? unless || undefined
      : `This needs the ${right} permission for this ${thing}, which your roles do not grant.`;
  const open = (): void => {
    if (why) notify(why);
    else if (action) pending.value = { action: action(), steps: new Steps() };
    else onClick?.();
  };
  return (
    <button type="button" class={`button ${extra}`} aria-disabled={why !== undefined} title={why} onClick={open}>
      {children}
    </button>
  );
}

export function ActionDialog({ action, steps }: { action: Action; steps: Steps }): JSX.Element {
  const [reason, setReason] = useState("");
  const [progress, setProgress] = useState("");
  const [error, setError] = useState<ConnectError>();
  const close = (): void => {
    pending.value = undefined;
  };
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (progress) return;
    setProgress("Working…");
    setError(undefined);
    try {
      notify(await action.run(steps, reason, setProgress));
      close();
    } catch (thrown) {
      setError(ConnectError.from(thrown));
    }
    setProgress("");
    refresh();
  };
  const rejected = error !== undefined && !isTemporary(error);
  return (
    <Dialog label={action.confirm} onClose={progress ? undefined : close}>
      <form onSubmit={submit}>
        <h2>{action.title}</h2>
        <div class="soft explanation">{action.body}</div>
        {action.reason && (
          <label class="field">
            {action.reason === "required" ? "Reason" : "Reason (optional)"}
            <input required={action.reason === "required"} maxLength={250} value={reason} onInput={(event) => setReason(event.currentTarget.value)} />
          </label>
        )}
        <div class="row snippet">
          <Command line={action.command(reason || (action.reason === "required" ? "TEXT" : undefined))} />
        </div>
        {error && (
          <p class="red" role="alert">
            <Text of={`${capitalize(describe(error))}.`} multiline /> {rejected ? "Close this dialog and check the current state." : "It is safe to try again."}
          </p>
        )}
        <div class="row">
          <small role="status">{progress}</small>
          <button type="button" class="button end" disabled={Boolean(progress)} onClick={close}>
            Close
          </button>
          <button type="submit" class={`button ${action.destructive ? "danger" : "primary"}`} disabled={rejected} aria-disabled={Boolean(progress)}>
            {action.confirm}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
