// An action asks for confirmation, and acts on what was shown when its dialog opened.
import { Code, ConnectError } from "@connectrpc/connect";
import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { describe, isTemporary } from "../core/api";
import { hex, toBytes } from "../core/bytes";
import { capitalize, number } from "../core/format";
import { refresh } from "../core/poll";
import { may, permissions, type Right, stale } from "../core/state";
import { askToDiscard, useUnsaved } from "../core/unsaved";
import { Dialog } from "./dialog";
import { Command, notify } from "./parts";
import { Text } from "./text";

const maxReasonBytes = 1024;

/** Numbers the requests of one action. A step whose outcome is unknown is repeated with the same ID, and so takes effect once. */
export class Steps {
  readonly #client = `console-${[...crypto.getRandomValues(new Uint8Array(12))].map(hex).join("")}`;
  #sequence = 1n;
  /** The last step may have taken effect. Its repetition would then ignore changed input. */
  uncertain = false;

  async run<T>(call: (requestId: { client: string; sequence: bigint; doneBelow: bigint }) => Promise<T>): Promise<T> {
    try {
      const response = await call({ client: this.#client, sequence: this.#sequence, doneBelow: this.#sequence });
      this.uncertain = false;
      return response;
    } catch (thrown) {
      const error = ConnectError.from(thrown);
      // These errors say nothing about an earlier attempt.
      if (![Code.ResourceExhausted, Code.Unauthenticated, Code.PermissionDenied].includes(error.code)) this.uncertain = isTemporary(error);
      throw error;
    } finally {
      if (!this.uncertain) this.#sequence++;
    }
  }
}

export interface Action {
  title: ComponentChildren;
  /** What it does, and to which token, term or revision. */
  body: ComponentChildren;
  confirm: string;
  destructive?: boolean;
  reason?: "required" | "optional";
  /** The inputs after the reason. */
  fields?: ComponentChildren;
  /** Returns a sentence about what is wrong with the fields. */
  problem?: () => string | undefined;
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

function problemOf(action: Action, reason: string): string | undefined {
  if (action.reason === "required" && !reason.trim()) return "Enter a reason.";
  const { length } = toBytes(reason);
  return length > maxReasonBytes ? `The reason has ${number(length)} bytes. Shorten it to ${number(maxReasonBytes)}.` : action.problem?.();
}

function advice(error: ConnectError, { uncertain }: Steps): string {
  if (uncertain) return "It may have taken effect. It is safe to try again with the same input.";
  if (isTemporary(error)) return "It is safe to try again.";
  return error.code === Code.InvalidArgument ? "Correct the input and try again." : "Close this dialog and check the current state.";
}

export function ActionDialog({ action, steps }: { action: Action; steps: Steps }): JSX.Element {
  const [reason, setReason] = useState("");
  const [edited, setEdited] = useState(false);
  const [progress, setProgress] = useState("");
  const [error, setError] = useState("");
  useUnsaved(edited);
  const close = (): void => {
    if (pending.value?.steps === steps) pending.value = undefined;
  };
  const edit = (): void => {
    setEdited(true);
    setError("");
  };
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (progress) return;
    const problem = problemOf(action, reason);
    setError(problem ?? "");
    if (problem) return;
    setProgress("Working…");
    try {
      notify(await action.run(steps, reason, setProgress));
      close();
    } catch (thrown) {
      const failure = ConnectError.from(thrown);
      setError(`${capitalize(describe(failure))}. ${advice(failure, steps)}`);
    }
    setProgress("");
    refresh();
  };
  return (
    <Dialog label={action.confirm} class="action" onClose={progress ? undefined : edited ? () => askToDiscard(close) : close}>
      <form noValidate onSubmit={submit} onInput={edit}>
        <div class="explanation scrolled">
          <h2>{action.title}</h2>
          <div class="soft explanation">{action.body}</div>
          {(action.reason || action.fields) && (
            <fieldset class="explanation" disabled={Boolean(progress) || steps.uncertain}>
              {action.reason && (
                <label class="field">
                  {action.reason === "required" ? "Reason" : "Reason (optional)"}
                  <input required={action.reason === "required"} value={reason} onInput={(event) => setReason(event.currentTarget.value)} />
                </label>
              )}
              {action.fields}
            </fieldset>
          )}
          <div class="row snippet">
            <Command line={action.command(reason || (action.reason === "required" ? "TEXT" : undefined))} />
          </div>
        </div>
        {error && (
          <p class="red" role="alert" tabIndex={0}>
            <Text of={error} multiline />
          </p>
        )}
        <div class="row buttons">
          <small role="status">{progress}</small>
          <button type="button" class="button end" disabled={Boolean(progress)} onClick={close}>
            {edited && !steps.uncertain ? "Discard" : "Close"}
          </button>
          <button type="submit" class={`button ${action.destructive ? "danger" : "primary"}`} aria-disabled={Boolean(progress)}>
            {action.confirm}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
