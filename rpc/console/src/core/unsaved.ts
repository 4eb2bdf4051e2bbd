// Input that is not saved yet is discarded only after a question.
import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";

let forms = 0;

/** The open question, which takes whether to discard the input. */
export const question = signal<((discard: boolean) => void) | undefined>(undefined);

export function hasUnsaved(): boolean {
  return forms > 0;
}

/** Protects the input of a form while edited is true. */
export function useUnsaved(edited: boolean): void {
  useLayoutEffect(() => {
    if (!edited) return;
    forms++;
    return () => {
      forms--;
    };
  }, [edited]);
}

export function askToDiscard(discard: () => void, keep?: () => void): void {
  question.value = (chosen) => {
    question.value = undefined;
    (chosen ? discard : keep)?.();
  };
}

addEventListener("beforeunload", (event) => {
  if (hasUnsaved()) event.preventDefault();
});
