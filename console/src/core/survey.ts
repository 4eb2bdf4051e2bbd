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
}

export interface Survey {
  examined: number;
  /** That of the oldest overview. */
  readAt?: GetOverviewResponse["readAt"];
  findings: Found[];
  total: number;
  /** The namespaces by what was not examined in them. */
  unexamined: Map<string, string[]>;
}

/** An overview, or why there is none. */
type Result = [namespace: string, overview: GetOverviewResponse | string];

export function combine(results: Result[]): Survey {
  const survey: Survey = { examined: 0, findings: [], total: 0, unexamined: new Map() };
  const ranked: (Found & { position: number })[] = [];
  for (const [namespace, overview] of results) {
    for (const what of typeof overview === "string" ? [`everything (${overview})`] : overview.unexamined) {
      if (!survey.unexamined.has(what)) survey.unexamined.set(what, []);
      survey.unexamined.get(what)?.push(namespace);
    }
    if (typeof overview === "string") continue;
    survey.examined++;
    survey.total += Number(overview.totalFindings);
    if (!survey.readAt || millis(overview.readAt) < millis(survey.readAt)) survey.readAt = overview.readAt;
    ranked.push(...overview.findings.map((finding, position) => ({ namespace, finding, position })));
  }
  // Namespaces take turns, so that one with many findings does not hide the others.
  survey.findings = results.length > 1 ? ranked.sort((a, b) => Number(b.finding.critical) - Number(a.finding.critical) || a.position - b.position) : ranked;
  return survey;
}

/** Examines as many namespaces as it can in a few seconds. It skips a shard after its first failure. */
export async function examine(namespaces: Namespace[], { signal }: CallOptions): Promise<Survey> {
  const active = namespaces.filter(({ state }) => state === "active");
  const results = active.map(({ name }): Result => [name, "there was not enough time"]);
  const unavailable = new Map<bigint, string>();
  const [end, pending] = [performance.now() + budgetMs, active.entries()];
  const work = async (): Promise<void> => {
    for (const [i, { name, shardId }] of pending) {
      if (signal?.aborted || performance.now() > end) return;
      try {
        results[i] = [name, unavailable.get(shardId) ?? (await inspect.getOverview({ namespace: name }, { signal, timeoutMs }))];
      } catch (thrown) {
        const error = ConnectError.from(thrown);
        results[i] = [name, describe(error)];
        if (isTemporary(error)) unavailable.set(shardId, describe(error));
      }
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return combine(results);
}
