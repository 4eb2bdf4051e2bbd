import type { JSX } from "preact";
import { Dialog } from "../ui/dialog";

/** Asks before unsaved input is lost. */
export function DiscardDialog({ answer }: { answer: (discard: boolean) => void }): JSX.Element {
  return (
    <Dialog label="Unsaved input" onClose={() => answer(false)}>
      <div class="explanation">
        <h2>Discard what you have entered?</h2>
        <div class="row buttons">
          <button type="button" class="button end" onClick={() => answer(false)}>
            Keep editing
          </button>
          <button type="button" class="button danger" onClick={() => answer(true)}>
            Discard input
          </button>
        </div>
      </div>
    </Dialog>
  );
}
