// Every object, tab and filter has a URL: #/NAMESPACE/SECTION/NAME?PARAMETER=VALUE.
import { signal } from "@preact/signals";
import { ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { fromURL, toURL } from "./bytes";
import { askToDiscard, hasUnsaved, question } from "./unsaved";

export type Params = Record<string, string | undefined>;

export interface Route {
  namespace: string;
  section: string;
  name: string;
  params: Params;
}

function parse(hash: string): Route {
  const [, namespace = "", section = "", name = "", query = ""] = /^#?\/?([^/?]*)\/?([^/?]*)\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const pairs = query.split("&").filter(Boolean).map((pair) => /^([^=]*)=?(.*)$/s.exec(pair)?.slice(1).map(fromURL) ?? []);
  return { namespace: fromURL(namespace), section: fromURL(section), name: fromURL(name), params: Object.fromEntries(pairs) };
}

export const route = signal(parse(location.hash));

/** Identifies the screen of a URL, which keeps its state while only parameters change. */
export function pageOf({ namespace, section, name }: Route): string {
  return JSON.stringify([namespace, section, name]);
}

addEventListener("hashchange", () => {
  const next = parse(location.hash);
  const go = (): void => {
    question.value = undefined;
    route.value = next;
  };
  if (hasUnsaved() && pageOf(next) !== pageOf(route.value)) askToDiscard(go, () => history.pushState(null, "", hrefWith({})));
  else go();
});

export function href(section: string, name = "", params: Params = {}, namespace = route.value.namespace): string {
  const query = Object.entries(params).flatMap(([key, value]) => (value === undefined ? [] : [`${toURL(key)}=${toURL(value)}`]));
  return `#/${toURL(namespace)}${section && `/${section}`}${name && `/${toURL(name)}`}${query.length ? `?${query.join("&")}` : ""}`;
}

/** Returns the URL of the current page with some parameters changed. */
export function hrefWith(params: Params): string {
  return href(route.value.section, route.value.name, { ...route.value.params, ...params });
}

/** Goes to a URL without a new entry in the browser's history. */
export function replace(url: string): void {
  history.replaceState(null, "", url);
  route.value = parse(url);
}

export const sectionOf: Record<ResourceKind, string> = {
  [ResourceKind.UNSPECIFIED]: "",
  [ResourceKind.MUTEX]: "locks",
  [ResourceKind.ELECTION]: "elections",
  [ResourceKind.QUEUE]: "queues",
  [ResourceKind.SCHEDULE]: "schedules",
  [ResourceKind.RATE]: "rates",
  [ResourceKind.COUNTER]: "counters",
  [ResourceKind.BARRIER]: "barriers",
  [ResourceKind.PARTITION]: "partitions",
  [ResourceKind.SERVICE]: "services",
  [ResourceKind.SESSION]: "sessions",
  [ResourceKind.KEY]: "keys",
};

export function hrefOf(ref: { kind: ResourceKind; name: string } | undefined, params: Params = {}, namespace = route.value.namespace): string {
  return href(sectionOf[ref?.kind ?? ResourceKind.UNSPECIFIED] ?? "", ref?.name, params, namespace);
}

/** Returns a parameter that is a positive 64-bit integer, or else 0. */
export function idOf(text: string | undefined): bigint {
  return text && /^\d{1,19}$/.test(text) && BigInt(text) < 2n ** 63n ? BigInt(text) : 0n;
}

/** Returns the page size in the URL. */
export function limitOf(params: Params, usual: number): number {
  return Math.min(Number(idOf(params.limit)) || usual, 1000);
}
