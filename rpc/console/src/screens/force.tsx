// What a break and a handover share.
import type { Signal } from "@preact/signals";
import type { JSX } from "preact";
import { upgrades } from "../core/api";
import { usePoll } from "../core/poll";

/** From this command format on, a successor waits, and a handover can name a session. */
const waitingFormat = 17;

/** Reports whether the cluster still behaves as 0.6.0, because its upgrade is not finalized. */
export function useUnfinalized(): boolean {
  const { data } = usePoll([], (options) => upgrades.getUpgrade({}, options).catch(() => undefined), { everyMs: 10_000 });
  return (data?.upgrade?.activeFormat || waitingFormat) < waitingFormat;
}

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
