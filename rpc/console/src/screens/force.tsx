// What a break and a handover share.
import type { Signal } from "@preact/signals";
import type { JSX } from "preact";

/** The option not to wait for the holder or the leader. */
export function Now({ chosen, who }: { chosen: Signal<boolean>; who: string }): JSX.Element {
  return (
    <label class="row">
      <input
        type="checkbox"
        onInput={(event) => {
          chosen.value = event.currentTarget.checked;
        }}
      />
      Do not wait for the {who}, which may then run beside the next one
    </label>
  );
}
