import type { JSX } from "preact";
import { inspect } from "../core/api";
import { clock, setUTC, utc } from "../core/clock";
import { capitalize, duration, millis, number, plural, rate } from "../core/format";
import { type Polled, usePoll } from "../core/poll";
import { href, hrefOf, hrefWith, route } from "../core/route";
import { cluster, overview, spaces } from "../core/state";
import { combine, examine, type Found, type Survey } from "../core/survey";
import { Finding_Kind, type LockNode, ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { sectionFor } from "../shell/sections";
import { Stat } from "../ui/chart";
import { Icon } from "../ui/icon";
import { Badge, Card, Empty, Heading, Meter, Missing, More, ReadAt } from "../ui/parts";
import { type Column, Table, useSteady } from "../ui/table";
import { age, Link, Said, Text } from "../ui/text";
import { holderOf, queueColumns } from "./columns";
import { MemberList, problemsOf, tolerance } from "./members";

const maxFindings = 20;
const maxNames = 5;

/** Reports whether the findings are those of all namespaces, as on the first page. */
function coversAll(): boolean {
  return route.value.params.scope === "all";
}

function useSurvey(): Polled<Survey> {
  const list = spaces.value.data?.namespaces;
  // Each namespace takes a request, so many are examined less often.
  const everyMs = Math.min(60, Math.ceil((list?.length ?? 0) / 20) + 1) * 1000;
  const all = usePoll([], coversAll() && list ? (options) => examine(list, options) : undefined, { everyMs });
  if (coversAll()) return list ? all : { error: spaces.value.error };
  const { data, error } = overview.value;
  return { data: data && combine([[route.value.namespace, data]]), error };
}

function scopeOf(survey: Survey): string {
  return coversAll() ? `the ${plural(survey.examined, "examined namespace")}` : route.value.namespace;
}

function health(survey: Survey | undefined): string {
  const view = cluster.value;
  if (!view) return "Loading…";
  const down = view.members.filter(({ member }) => member?.status === "unreachable").length;
  const state = !view.hasQuorum
    ? "The cluster has no quorum."
    : down
      ? `${plural(down, "member is", "members are")} unreachable.`
      : view.problems.length
        ? `The cluster has ${plural(view.problems.length, "problem")}.`
        : view.warnings.length
          ? `The cluster has ${plural(view.warnings.length, "warning")}.`
          : "All members are up.";
  if (!survey || !(survey.examined || survey.unexamined.size)) return state;
  const { total, unexamined } = survey;
  const found = `${total ? plural(total, "thing") : "Nothing"} in ${scopeOf(survey)} ${total > 1 ? "need" : "needs"} attention.`;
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

function FindingRow({ namespace, finding }: Found): JSX.Element {
  const icon = finding.kind === Finding_Kind.NO_WORKER ? "wait" : (sectionFor(finding.resource?.kind)?.icon ?? "alert");
  return (
    <a class="finding" href={hrefOf(finding.resource, { tab: tabs[finding.kind] }, namespace)}>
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
      {finding.since && <span class="faint wide">since {clock(millis(finding.since), false)}</span>}
      <Icon name="right" class="faint" />
    </a>
  );
}

function Unexamined({ what, names }: { what: string; names: string[] }): JSX.Element {
  const more = names.length - maxNames;
  return (
    <div class="finding">
      <Badge tone="faint" icon="search" />
      <div>
        <b>
          Not examined in <Text of={names.slice(0, maxNames).join(", ")} />
          {more > 0 && ` and ${plural(more, "more namespace")}`}
        </b>
        <small>
          <Text of={capitalize(what)} />
        </small>
      </div>
    </div>
  );
}

function Findings({ of }: { of: Polled<Survey> }): JSX.Element {
  const { data } = of;
  const problems = problemsOf(cluster.value);
  const shown = data?.findings.slice(0, maxFindings) ?? [];
  const steady = useSteady(shown, ({ namespace, finding }) => `${namespace} ${finding.kind} ${finding.resource?.name}`);
  const hidden = (data?.total ?? 0) - shown.length;
  const aside = (
    <>
      <ReadAt at={data?.readAt} />
      <More to={hrefWith({ scope: coversAll() ? undefined : "all" })}>{coversAll() ? "Only this namespace" : "All namespaces"}</More>
    </>
  );
  return (
    <Card title="Needs attention" count={data && data.total + problems.length} aside={aside} footer={hidden > 0 && <small>{plural(hidden, "more finding")} not shown</small>}>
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
        {steady.rows.map(({ id, row }) => (
          <FindingRow key={id} {...row} />
        ))}
        {[...(data?.unexamined ?? [])].map(([what, names]) => (
          <Unexamined key={what} what={what} names={names} />
        ))}
        {!data && <Missing of={of} />}
        {data && !steady.rows.length && !problems.length && !data.unexamined.size && (
          <Empty icon="check" title={data.examined ? `Nothing needs attention in ${scopeOf(data)}` : "You may not read any namespace"}>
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
  const series = usePoll([namespace], (options) => inspect.getSeries({ namespace }, options), { everyMs: 5000 }).data;
  const count = (kind: ResourceKind): bigint => data?.counts.find((c) => c.kind === kind)?.count ?? 0n;
  const stuck = data?.locks.some((lock) => lock.stuck);
  return (
    <>
      <Heading title="Overview" about={health(survey.data)}>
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
        <Stat title="Waiting for locks" series={series} name="lock_waiters" format={number} unit="waiters" tone={stuck ? "amber" : "blue"} />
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
