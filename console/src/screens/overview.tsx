import type { JSX } from "preact";
import { inspect } from "../core/api";
import { clock, setUTC, utc } from "../core/clock";
import { duration, millis, number, plural, rate } from "../core/format";
import { usePoll } from "../core/poll";
import { href, hrefOf, route } from "../core/route";
import { cluster, overview } from "../core/state";
import { type Finding, Finding_Kind, type GetOverviewResponse, type LockNode, ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { sectionFor } from "../shell/sections";
import { Stat } from "../ui/chart";
import { Icon } from "../ui/icon";
import { Badge, Card, Empty, Heading, Meter, Missing, More, ReadAt } from "../ui/parts";
import { type Column, Table, useSteady } from "../ui/table";
import { age, Link, Said, Text } from "../ui/text";
import { holderOf, queueColumns } from "./columns";
import { MemberList, problemsOf, tolerance } from "./members";

function health(data: GetOverviewResponse | undefined): string {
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
          : "The cluster is healthy.";
  if (!data) return state;
  const found = data.totalFindings;
  if (data.restricted && !found) return `${state} You may not read everything in ${route.value.namespace}.`;
  return `${state} ${found ? plural(found, "thing") : "Nothing"} in ${route.value.namespace} ${found > 1n ? "need" : "needs"} attention.`;
}

/** The tab of its resource that explains a finding. */
const tabs: Partial<Record<Finding_Kind, string>> = { [Finding_Kind.DEAD_JOBS]: "dead", [Finding_Kind.STALLED_QUEUE]: "claimed" };

function FindingRow({ finding }: { finding: Finding }): JSX.Element {
  const icon = finding.kind === Finding_Kind.NO_WORKER ? "wait" : (sectionFor(finding.resource?.kind)?.icon ?? "alert");
  return (
    <a class="finding" href={hrefOf(finding.resource, { tab: tabs[finding.kind] })}>
      <Badge tone={finding.critical ? "red" : "amber"} icon={icon} />
      <div>
        <b>
          <Said sentence={finding.summary} />
        </b>
        <small>
          <Said sentence={finding.detail} />
        </small>
      </div>
      <span class="end" />
      {finding.since && <span class="faint wide">since {clock(millis(finding.since), false)}</span>}
      <Icon name="right" class="faint" />
    </a>
  );
}

function Findings(): JSX.Element {
  const { data } = overview.value;
  const problems = problemsOf(cluster.value);
  const steady = useSteady(data?.findings ?? [], (f) => `${f.kind} ${f.resource?.name}`);
  const hidden = Number(data?.totalFindings ?? 0) - (data?.findings.length ?? 0);
  const aside = (
    <span class="end">
      <ReadAt at={data?.readAt} />
    </span>
  );
  return (
    <Card title="Needs attention" count={data && Number(data.totalFindings) + problems.length} aside={aside} footer={hidden > 0 && <small>{plural(hidden, "more finding")} not shown</small>}>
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
          <FindingRow key={id} finding={row} />
        ))}
        {!data && <Missing of={overview.value} />}
        {data && !steady.rows.length && !problems.length && (
          <Empty icon="check" title={data.restricted ? "Only the resources that you may read were checked" : "Nothing needs attention"}>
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
  const series = usePoll([namespace], (options) => inspect.getSeries({ namespace }, options), { everyMs: 5000 }).data;
  const count = (kind: ResourceKind): bigint => data?.counts.find((c) => c.kind === kind)?.count ?? 0n;
  const stuck = data?.locks.some((lock) => lock.stuck);
  return (
    <>
      <Heading title="Overview" about={health(data)}>
        <button type="button" class="button end" title="Switch between local time and UTC" onClick={() => setUTC(!utc.value)}>
          <Icon name="clock" />
          {utc.value ? "UTC" : "Local time"}
        </button>
      </Heading>
      <div class="split even">
        <Findings />
        <Card title="Members" aside={<small class="end">{tolerance()}</small>}>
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
