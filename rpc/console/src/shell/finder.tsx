import type { CallOptions } from "@connectrpc/connect";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { describe, inspect } from "../core/api";
import { usePoll } from "../core/poll";
import { href, hrefOf, route } from "../core/route";
import { may, spaces } from "../core/state";
import { Dialog } from "../ui/dialog";
import { Icon, type IconName } from "../ui/icon";
import { identity, Text } from "../ui/text";
import { hrefOfSection, sectionFor, sections } from "./sections";

interface Hit {
  to: string;
  icon: IconName;
  name: string;
  where: string;
}

const maxHits = 12;
/** A browser has six connections, and the page's polls need some. */
const concurrency = 3;

/** Searches namespaces in their order until there are enough hits. */
async function search(namespaces: string[], contains: string, options: CallOptions): Promise<Hit[]> {
  const hitsOf = async (namespace: string): Promise<Hit[]> => {
    const { resources } = await inspect.searchResources({ namespace, contains, limit: maxHits }, options);
    return resources.map(({ ref, details, past }) => ({
      to: hrefOf(ref, past ? { span: "7d" } : {}, namespace),
      icon: sectionFor(ref?.kind)?.icon ?? "search",
      name: details.case === "session" ? identity(details.value.card, details.value.leaseId) : (ref?.name ?? ""),
      where: [namespaces.length > 1 && namespace, sectionFor(ref?.kind)?.title, past && "history"].filter(Boolean).join(" · "),
    }));
  };
  const hits: Hit[] = [];
  for (let i = 0; i < namespaces.length && hits.length < maxHits; i += concurrency) {
    hits.push(...(await Promise.all(namespaces.slice(i, i + concurrency).map(hitsOf))).flat());
  }
  return hits.slice(0, maxHits);
}

/** Searches the sections and the resources of all namespaces that the page shows. */
export function Finder({ onClose }: { onClose: () => void }): JSX.Element {
  const { namespace, params } = route.value;
  const others = params.scope === "all" ? (spaces.value.data?.namespaces ?? []).filter(({ name, state }) => state === "active" && name !== namespace) : [];
  const namespaces = [namespace, ...others.map(({ name }) => name)];
  const [typed, setTyped] = useState("");
  const [text, setText] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setText(typed), 150);
    return () => clearTimeout(timer);
  }, [typed]);
  const found = usePoll([namespaces, text], text ? (options) => search(namespaces, text, options) : undefined, { everyMs: 0 });
  const current = typed === text && (!text || found.data !== undefined || found.error !== undefined);
  const hits: Hit[] = sections.filter((s) => s.title.toLowerCase().startsWith(typed.toLowerCase())).map((s) => ({ to: hrefOfSection(s), icon: s.icon, name: s.title, where: "Section" }));
  if (current) hits.push(...(found.data ?? []));
  if (current && text && may("read", "key")) hits.push({ to: href("keys", "", { q: text }), icon: "key", name: `Search keys for “${text}”`, where: "Keys" });

  // Enter opens the first result of what was typed, even if that has not arrived yet.
  const [entered, setEntered] = useState(false);
  const first = current ? hits[0]?.to : undefined;
  useEffect(() => {
    if (!entered || !first) return;
    location.hash = first;
    onClose();
  }, [entered, first]);
  const input = useRef<HTMLInputElement>(null);
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.target === input.current && event.key === "Enter") {
      event.preventDefault();
      setEntered(true);
    }
    if (!step) return;
    event.preventDefault();
    const stops = [...(input.current?.closest("dialog")?.querySelectorAll<HTMLElement>("input, a") ?? [])];
    stops.at((stops.indexOf(event.target as HTMLElement) + step) % stops.length)?.focus();
  };
  const type = (value: string): void => {
    setEntered(false);
    setTyped(value);
  };
  return (
    <Dialog label="Go to anything" class="finder" onClose={onClose}>
      <div class="row">
        <Icon name="search" class="faint" />
        <input ref={input} aria-label="Name or holder" placeholder="A lock, queue, service, session or holder" value={typed} onKeyDown={onKeyDown} onInput={(event) => type(event.currentTarget.value)} />
      </div>
      <nav class="results" aria-label="Results">
        {hits.map((hit) => (
          <a key={hit.to} class="row" href={hit.to} onClick={onClose} onKeyDown={onKeyDown}>
            <Icon name={hit.icon} class="faint" />
            <span class="cut">
              <Text of={hit.name} />
            </span>
            <small class="end">{hit.where}</small>
          </a>
        ))}
        {current && found.error && (
          <p class="red" role="alert">
            <Text of={`The search failed: ${describe(found.error)}.`} multiline />
          </p>
        )}
        {!hits.length && !found.error && <p class="faint">{current ? "Nothing matches." : "Searching…"}</p>}
      </nav>
    </Dialog>
  );
}
