// The findings of one namespace or of many. The node decides what it has not examined in each.
import { type CallOptions, ConnectError } from "@connectrpc/connect";
import type { Finding, GetOverviewResponse } from "@conclavehq/client/gen/inspect_pb";
import type { Namespace } from "@conclavehq/client/gen/namespace_pb";
import { describe, inspect, isTemporary } from "./api";
import { millis } from "./format";

/** A browser has six connections, and the other polls need some. */
const concurrency = 3;
/** No request starts after budgetMs. */
const budgetMs = 3000;
const timeoutMs = 2000;

export interface Found {
  namespace: string;
  finding: Finding;
  /** Its namespace could not be examined again. */
  outdated: boolean;
}

export interface Survey {
  examined: number;
  /** That of the oldest overview. */
  readAt?: GetOverviewResponse["readAt"];
  findings: Found[];
  total: number;
  /** How many findings each namespace has beyond those in findings. */
  further: [namespace: string, count: number][];
  /** The namespaces by what was not examined in them. */
  unexamined: Map<string, string[]>;
}

/** The last overview, and why it is missing or outdated. */
type Result = [namespace: string, overview: GetOverviewResponse | undefined, failure?: string];

export function combine(results: Result[]): Survey {
  const survey: Survey = { examined: 0, findings: [], total: 0, further: [], unexamined: new Map() };
  const ranked: (Found & { position: number })[] = [];
  for (const [namespace, overview, failure] of results) {
    for (const what of failure ? [`everything (${failure})`] : (overview?.unexamined ?? [])) {
      if (!survey.unexamined.has(what)) survey.unexamined.set(what, []);
      survey.unexamined.get(what)?.push(namespace);
    }
    if (!overview) continue;
    if (!failure) survey.examined++;
    const total = Number(overview.totalFindings);
    survey.total += total;
    if (total > overview.findings.length) survey.further.push([namespace, total - overview.findings.length]);
    if (!survey.readAt || millis(overview.readAt) < millis(survey.readAt)) survey.readAt = overview.readAt;
    ranked.push(...overview.findings.map((finding, position) => ({ namespace, finding, position, outdated: Boolean(failure) })));
  }
  // Namespaces take turns, so that one with many findings does not hide the others.
  survey.findings = results.length > 1 ? ranked.sort((a, b) => Number(b.finding.critical) - Number(a.finding.critical) || a.position - b.position) : ranked;
  return survey;
}

/** The last overview of each namespace, which outlasts the screen. */
const last = new Map<string, GetOverviewResponse>();

/** Returns what is left during an outage: the earlier overviews, and that of the current namespace. */
export function recall(error: ConnectError, namespace: string, overview: GetOverviewResponse | undefined): Survey | undefined {
  const known = new Map(last);
  if (overview) known.set(namespace, overview);
  return known.size ? combine([...known].map(([name, old]) => [name, old, describe(error)])) : undefined;
}

/**
 * Examines as many namespaces as it can in a few seconds, those with the oldest overview first.
 * It skips a shard after its first failure, and fails if no shard responds.
 */
export async function examine(namespaces: Namespace[], { signal }: CallOptions): Promise<Survey> {
  const active = namespaces.filter(({ state }) => state === "active");
  const failures = new Map(active.map(({ name }) => [name, "there was not enough time"]));
  for (const name of last.keys()) if (!failures.has(name)) last.delete(name);
  const unavailable = new Map<bigint, ConnectError>();
  const end = performance.now() + budgetMs;
  const pending = active.toSorted((a, b) => millis(last.get(a.name)?.readAt) - millis(last.get(b.name)?.readAt)).values();
  const work = async (): Promise<void> => {
    for (const { name, shardId } of pending) {
      if (signal?.aborted || performance.now() > end) return;
      try {
        if (unavailable.has(shardId)) throw unavailable.get(shardId);
        last.set(name, await inspect.getOverview({ namespace: name }, { signal, timeoutMs }));
        failures.delete(name);
      } catch (thrown) {
        const error = ConnectError.from(thrown);
        failures.set(name, describe(error));
        if (isTemporary(error)) unavailable.set(shardId, error);
        else last.delete(name);
      }
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  const [outage] = unavailable.values();
  if (outage && failures.size === active.length) throw outage;
  return combine(active.map(({ name }) => [name, last.get(name), failures.get(name)]));
}
