import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { inspect, isTemporary } from "../core/api";
import { clock, now, setUTC, utc } from "../core/clock";
import { capitalize, duration, millis, number, plural, rate } from "../core/format";
import { paused, type Polled, usePoll } from "../core/poll";
import { href, hrefOf, hrefWith, idOf, route } from "../core/route";
import { cluster, clusterError, overview, spaces, stale } from "../core/state";
import { combine, examine, type Found, recall, type Survey } from "../core/survey";
import { Finding_Kind, type LockNode, ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { sectionFor } from "../shell/sections";
import { Stat } from "../ui/chart";
import { Icon } from "../ui/icon";
import { Badge, Card, Empty, Heading, Meter, Missing, More, ReadAt, Tag } from "../ui/parts";
import { type Column, Table, useSteady } from "../ui/table";
import { age, Link, Said, Text } from "../ui/text";
import { holderOf, queueColumns } from "./columns";
import { MemberList, problemsOf, tolerance } from "./members";

/** The findings on one page, as the node returns them. */
const pageSize = 20;
const maxSkipped = 100_000;
const maxNames = 5;

/** Reports whether the findings are those of all namespaces, as on the first page. */
function coversAll(): boolean {
  return route.value.params.scope === "all";
}

/** Returns how many findings of one namespace are on earlier pages. */
function skipped(): number {
  return coversAll() ? 0 : Math.min(Number(idOf(route.value.params.skip)), maxSkipped);
}

function useSurvey(): Polled<Survey> {
  const { namespace } = route.value;
  const list = spaces.value.data?.namespaces;
  // Each namespace takes a request, so many are examined less often.
  const everyMs = Math.min(60, Math.ceil((list?.length ?? 0) / 20) + 1) * 1000;
  const all = usePoll([], coversAll() && list ? (options) => examine(list, options) : undefined, { everyMs });
  const findingOffset = skipped();
  const later = usePoll([namespace, findingOffset], findingOffset ? (options) => inspect.getOverview({ namespace, findingOffset }, options) : undefined);
  if (!all.data && all.error && isTemporary(all.error)) return { data: recall(all.error, namespace, overview.value.data), error: all.error };
  if (coversAll()) return list ? all : { error: spaces.value.error };
  const { data, error } = findingOffset ? later : overview.value;
  return { data: data && combine([[namespace, data]]), error };
}

function scopeOf(survey: Survey): string {
  return coversAll() ? `the ${plural(survey.examined, "examined namespace")}` : route.value.namespace;
}

/** Returns the problems and warnings of the cluster that are not findings of a namespace too. */
function clusterFindings(): ReturnType<typeof problemsOf> {
  return problemsOf(cluster.value).filter(({ text }) => !cluster.value?.quotaWarnings.includes(text));
}

function health(survey: Survey | undefined): string {
  const view = cluster.value;
  if (clusterError.value) return "The state of the cluster is unknown.";
  if (!view) return "Loading…";
  const down = view.members.filter(({ member }) => member?.status === "unreachable").length;
  const warnings = clusterFindings().filter(({ critical }) => !critical).length;
  const state = !view.hasQuorum
    ? "The cluster has no quorum."
    : down
      ? `${plural(down, "member is", "members are")} unreachable.`
      : view.problems.length
        ? `The cluster has ${plural(view.problems.length, "problem")}.`
        : warnings
          ? `The cluster has ${plural(warnings, "warning")}.`
          : view.members.some(({ member, condition }) => condition || member?.status !== "started")
            ? "Not all members are well."
            : "All members are up.";
  if (stale.value) return `${view.hasQuorum ? "" : `${state} `}It is unknown what needs attention now.`;
  if (!survey || !(survey.examined || survey.unexamined.size)) return state;
  const { unexamined } = survey;
  const total = survey.total + clusterFindings().length;
  const found = `${total ? plural(total, "thing") : "Nothing"}${(unexamined.size && coversAll()) || total > survey.total ? "" : ` in ${scopeOf(survey)}`} ${total > 1 ? "need" : "needs"} attention.`;
  if (!unexamined.size) return `${state} ${found}`;
  return `${state} ${total ? `${found} ` : ""}Some data was not examined.`;
}

function lastBackup(): string {
  const view = cluster.value;
  if (view?.lastBackup) return `${age(view.lastBackup)} ago`;
  return view?.lastBackupKnown ? "none of the whole cluster" : "unknown, because not all members report it";
}

/** The tab of its resource that explains a finding. */
const tabs: Partial<Record<Finding_Kind, string>> = { [Finding_Kind.DEAD_JOBS]: "dead", [Finding_Kind.STALLED_QUEUE]: "claimed" };

function FindingRow({ namespace, finding, outdated, gone }: Found & { gone: boolean }): JSX.Element {
  const icon = finding.kind === Finding_Kind.NO_WORKER ? "wait" : (sectionFor(finding.resource?.kind)?.icon ?? "alert");
  return (
    <a class={`finding ${gone ? "gone stale" : outdated ? "stale" : ""}`} href={finding.resource ? hrefOf(finding.resource, { tab: tabs[finding.kind] }, namespace) : href("tenants", "", {}, namespace)}>
      <Badge tone={finding.critical ? "red" : "amber"} icon={icon} />
      <div>
        <b>
          <Said sentence={finding.summary} namespace={namespace} />
        </b>
        <small>
          {coversAll() && (
            <>
              Namespace <Text of={namespace} />
              {finding.detail && " · "}
            </>
          )}
          <Said sentence={finding.detail} namespace={namespace} />
        </small>
      </div>
      <span class="end" />
      {(gone || outdated) && <Tag>{gone ? "No longer listed" : "Outdated"}</Tag>}
      {finding.since && <span class="faint wide">since {clock(millis(finding.since), false)}</span>}
      <Icon name="right" class="faint" />
    </a>
  );
}

function Unexamined({ what, names }: { what: string; names: string[] }): JSX.Element {
  const links = (some: string[]): JSX.Element[] => some.map((name, i) => <>{i > 0 && ", "}<Link to={href("", "", {}, name)} name={name} /></>);
  return (
    <div class="finding">
      <Badge tone="faint" icon="search" />
      <div>
        <b>Not examined in {links(names.slice(0, maxNames))}</b>
        {names.length > maxNames && (
          <details>
            <summary>and {plural(names.length - maxNames, "more namespace")}</summary>
            {links(names.slice(maxNames))}
          </details>
        )}
        <small>
          <Text of={capitalize(what)} />
        </small>
      </div>
    </div>
  );
}

/** Returns the links to the findings that are not shown. */
function linksToRest({ findings, total, further }: Survey, shown: number): JSX.Element[] {
  const link = (to: string, text: string): JSX.Element => (
    <a class="button quiet" href={to}>
      <span class="cut">{text}</span>
    </a>
  );
  if (coversAll()) {
    if (shown < findings.length) return [link(hrefWith({ findings: "all" }), `Show ${plural(total - shown, "more finding")}`)];
    return further.map(([namespace, count]) => link(href("", "", { skip: String(pageSize) }, namespace), `Show ${plural(count, "more finding")} in ${namespace}`));
  }
  const next = skipped() + shown;
  return [...(skipped() ? [link(hrefWith({ skip: undefined }), "First page")] : []), ...(next < total ? [link(hrefWith({ skip: String(next) }), `Show ${plural(total - next, "more finding")}`)] : [])];
}

function Findings({ of }: { of: Polled<Survey> }): JSX.Element {
  const { data } = of;
  const problems = clusterFindings();
  const shown = data?.findings.slice(0, route.value.params.findings === "all" ? undefined : pageSize) ?? [];
  const steady = useSteady(shown, ({ namespace, finding }) => `${namespace} ${finding.kind} ${finding.resource?.name}`);
  const count = (data?.total ?? 0) + problems.length;
  const known = !stale.value && cluster.value !== undefined;
  const rest = data ? linksToRest(data, shown.length) : [];
  const aside = (
    <>
      <ReadAt at={data?.readAt} />
      <More to={href("", "", { scope: coversAll() ? undefined : "all" })}>{coversAll() ? "Only this namespace" : "All namespaces"}</More>
    </>
  );
  return (
    <Card title="Needs attention" count={data && (count || (known && !data.unexamined.size)) ? count : undefined} aside={aside} footer={rest.length > 0 && rest}>
      <div class="list" {...steady.handlers}>
        {problems.map(({ text, critical }) => (
          <a class="finding" href={href("members")}>
            <Badge tone={critical ? "red" : "amber"} icon="node" />
            <div>
              <b>The cluster has a {critical ? "problem" : "warning"}</b>
              <small>
                <Text of={text} />
              </small>
            </div>
          </a>
        ))}
        {steady.rows.map(({ id, row, gone }) => (
          <FindingRow key={id} {...row} gone={gone} />
        ))}
        {[...(data?.unexamined ?? [])].map(([what, names]) => (
          <Unexamined key={what} what={what} names={names} />
        ))}
        {!data && <Missing of={of} />}
        {data && !steady.rows.length && !count && !data.unexamined.size && (
          <Empty icon={known ? "check" : "search"} title={!known ? "The current findings are unknown" : data.examined ? `Nothing needs attention in ${scopeOf(data)}` : "You may not read any namespace"}>
            Dead jobs, stuck locks and missing workers would appear here.
          </Empty>
        )}
      </div>
    </Card>
  );
}

function lockColumns(most: bigint): Column<LockNode>[] {
  return [
    { title: "Lock", class: "text main", cell: ({ mutex }) => <Link to={href("locks", mutex?.name)} name={mutex?.name ?? ""} /> },
    { title: "Holder", class: "text soft wide", cell: ({ mutex }) => holderOf(mutex) },
    { title: "Held for", class: "number", cell: ({ mutex, stuck }) => <span class={stuck ? "amber" : "soft"}>{age(mutex?.hold?.card?.since)}</span> },
    {
      title: "Blocks",
      class: "number",
      cell: ({ blocked, stuck }) => (
        <>
          <Meter tone={stuck ? "amber" : "faint"} share={Number(blocked) / Number(most)} />
          <b>{number(blocked)}</b>
        </>
      ),
    },
  ];
}

export function OverviewScreen(): JSX.Element {
  const { namespace } = route.value;
  const { data } = overview.value;
  const survey = useSurvey();
  useEffect(() => {
    scrollTo(0, 0);
  }, [skipped()]);
  const series = usePoll([namespace], (options) => inspect.getSeries({ namespace }, options), { everyMs: 5000 }).data;
  const count = (kind: ResourceKind): bigint => data?.counts.find((c) => c.kind === kind)?.count ?? 0n;
  const stuck = data?.locks.some((lock) => lock.stuck);
  return (
    <>
      <Heading title="Overview" about={`${paused.value && !stale.value ? `At ${clock(now.value)}: ` : ""}${health(survey.data)}`}>
        <button type="button" class="button end" title="Switch between local time and UTC" onClick={() => setUTC(!utc.value)}>
          <Icon name="clock" />
          {utc.value ? "UTC" : "Local time"}
        </button>
      </Heading>
      <div class="split even">
        <Findings of={survey} />
        <Card title="Members" aside={<small class="end">{tolerance()}</small>} footer={cluster.value && <small>Last backup: {lastBackup()}</small>}>
          <MemberList />
        </Card>
      </div>
      <div class="card stats">
        <Stat title="Commits" series={series} name="commits_per_second" format={rate} unit="per second" />
        <Stat title="Commit latency" series={series} name="commit_p99_seconds" format={(s) => duration(s * 1000)} unit="p99 of this node" />
        <Stat title="Sessions" series={series} name="sessions" format={number} value={data && Number(count(ResourceKind.SESSION))} unit={data && `and ${plural(count(ResourceKind.MUTEX), "lock")}`} />
        <Stat title="Waiting for locks" series={series} name="lock_waiters" format={number} unit={(n) => (n === 1 ? "waiter" : "waiters")} tone={stuck ? "amber" : "blue"} />
      </div>
      {data && (
        <div class="halves even">
          <Card title="Contended locks" aside={<More to={href("locks")}>All {number(count(ResourceKind.MUTEX))}</More>}>
            <Table columns={lockColumns(data.locks[0]?.blocked ?? 1n)} rows={data.locks} id={(lock) => lock.mutex?.name ?? ""} empty={<Empty icon="lock" title="No lock has waiters" />} />
          </Card>
          <Card title="Queues" aside={<More to={href("queues")}>All {number(count(ResourceKind.QUEUE))}</More>}>
            <Table columns={queueColumns(true)} rows={data.queues} id={(queue) => queue.ref?.name ?? ""} empty={<Empty icon="queue" title="No queues" />} />
          </Card>
        </div>
      )}
    </>
  );
}
