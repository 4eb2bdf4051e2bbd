import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { paused } from "../core/poll";
import { href, route } from "../core/route";
import { stale } from "../core/state";
import { Icon } from "../ui/icon";
import { Text } from "../ui/text";
import { Finder } from "./finder";
import { sections } from "./sections";

export function Top(): JSX.Element {
  const { namespace, section, name } = route.value;
  const title = sections.find((s) => s.id === section)?.title ?? "Not found";
  const [finding, setFinding] = useState(false);
  useEffect(() => {
    const shortcut = (event: KeyboardEvent): void => {
      if (event.key !== "/" || document.querySelector("dialog, :is(input, textarea):focus")) return;
      event.preventDefault();
      setFinding(true);
    };
    addEventListener("keydown", shortcut);
    return () => removeEventListener("keydown", shortcut);
  }, []);
  const toggle = (): void => {
    paused.value = !paused.value;
  };
  return (
    <div class="top row">
      <a class="faint wide" href={href("")}>
        <Text of={namespace} />
      </a>
      <Icon name="right" class="faint wide" />
      {name && (
        <>
          <a class="faint" href={href(section)}>
            {title}
          </a>
          <Icon name="right" class="faint" />
        </>
      )}
      <b>
        <Text of={name || title} />
      </b>
      <button type="button" class="button quiet end" title={paused.value ? "Resume updates" : "Pause updates"} onClick={toggle}>
        <i class={`dot ${stale.value ? "red" : paused.value ? "faint" : "green"}`} />
        {stale.value ? "Outdated" : paused.value ? "Paused" : "Live"}
        <Icon name={paused.value ? "play" : "pause"} class="faint" />
      </button>
      <button type="button" class="button search" aria-label="Go to anything" onClick={() => setFinding(true)}>
        <Icon name="search" />
        <span class="wide">Go to anything</span>
        <kbd class="end wide">/</kbd>
      </button>
      {finding && <Finder onClose={() => setFinding(false)} />}
    </div>
  );
}
