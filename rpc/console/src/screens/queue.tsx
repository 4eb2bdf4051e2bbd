import type { JSX } from "preact";
import { inspect, queues } from "../core/api";
import { capitalize, compact, duration, number, plural, rate } from "../core/format";
import { type Polled, usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, route } from "../core/route";
import type { ListWorkersResponse, Worker } from "@conclavehq/client/gen/inspect_pb";
import { JobState } from "@conclavehq/client/gen/queue_pb";
import { Stat } from "../ui/chart";
import { Card, Count, Empty, Missing, MissingPage, Tag, Title } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { age, optional, SessionLink } from "../ui/text";
import { Jobs } from "./jobs";
import { Lanes } from "./lanes";
import { Flow, QueueActions } from "./queueflow";

const tabs = [
  ["ready", JobState.READY],
  ["claimed", JobState.CLAIMED],
  ["dead", JobState.DEAD],
  ["delayed", JobState.DELAYED],
  ["blocked", JobState.BLOCKED],
  ["done", JobState.DONE],
] as const;

const workerColumns: Column<Worker>[] = [
  { title: "Session", class: "text main", cell: (w) => <SessionLink card={w.card} leaseId={w.leaseId} /> },
  { title: "Host", class: "text soft wide", cell: (w) => optional(w.card?.host) },
  { title: "State", class: "soft", cell: (w) => `${w.claimed ? "Working" : "Waiting"} for ${age(w.card?.since)}` },
  { title: "Jobs", class: "number", cell: (w) => <Count of={w.claimed} /> },
];

function Workers({ of }: { of: Polled<ListWorkersResponse> }): JSX.Element {
  const { namespace, name } = route.value;
  const empty = (
    <Empty icon="wait" title="No worker is taking jobs from this queue" command={commandLine(namespace, "queue take", [name], {}, "-- COMMAND")}>
      To start one, run:
    </Empty>
  );
  return (
    <Card title="Workers" aside={of.data?.truncated && <small class="end">Only the first are shown</small>}>
      {of.data ? <Table columns={workerColumns} rows={of.data.workers} id={(w) => String(w.leaseId)} empty={empty} /> : <Missing of={of} />}
    </Card>
  );
}

export function QueueScreen(): JSX.Element {
  const { namespace, name: queue, params } = route.value;
  const polled = usePoll([namespace, queue], (options) => queues.getQueue({ namespace, queue }, options));
  const stats = polled.data?.stats;
  const workers = usePoll([namespace, queue], stats && ((options) => inspect.listWorkers({ namespace, queue }, options)), { everyMs: 2000 });
  const series = usePoll([namespace, queue], stats && ((options) => inspect.getSeries({ namespace, queue }, options)), { everyMs: 5000 }).data;
  if (!stats) return <MissingPage name={queue} of={polled} />;
  const count = workers.data?.workers.length;
  const [tab, state] = tabs.find(([id]) => id === params.tab) ?? tabs[0];
  const current = params.tab === "workers" || params.tab === "lanes" ? params.tab : tab;
  const tag = count !== undefined && <Tag tone={count ? "green" : stats.ready ? "amber" : "soft"}>{count ? plural(count, "worker") : "No workers"}</Tag>;
  return (
    <>
      <Title name={queue} tags={<>{stats.pause && <Tag tone="amber">Paused</Tag>}{stats.pausedLanes > 0n && <Tag tone="amber">{plural(stats.pausedLanes, "paused lane")}</Tag>}{tag}</>}>
        <QueueActions stats={stats} />
      </Title>
      <div class="card stats low">
        <Stat title="Enqueued" series={series} name="enqueued_per_second" format={rate} unit="per second" />
        <Stat title="Completed" series={series} name="acked_per_second" format={rate} unit="per second" />
        <Stat title="Failed attempts" series={series} name="failed_per_second" format={rate} unit="per second" tone={stats.nackedTotal + stats.expiredTotal ? "red" : "blue"} />
        <Stat title="Oldest ready job" series={series} name="oldest_ready_seconds" format={(s) => duration(s * 1000)} />
      </div>
      <Flow stats={stats} />
      <nav class="tabs" aria-label="Job states">
        {tabs.map(([id]) => (
          <a href={href("queues", queue, { tab: id })} aria-current={id === current ? "page" : undefined}>
            {capitalize(id)}
            {id === "dead" && stats.dead ? <Tag tone="red">{compact(stats.dead)}</Tag> : <small>{compact(stats[id])}</small>}
          </a>
        ))}
        <a href={href("queues", queue, { tab: "workers" })} aria-current={current === "workers" ? "page" : undefined}>
          Workers<small>{count !== undefined && number(count)}</small>
        </a>
        <a href={href("queues", queue, { tab: "lanes" })} aria-current={current === "lanes" ? "page" : undefined}>
          Lanes
        </a>
      </nav>
      {current === "workers" ? <Workers of={workers} /> : current === "lanes" ? <Lanes lastJobId={stats.lastJobId} /> : <Jobs key={tab} state={state} count={stats[tab]} stats={stats} />}
    </>
  );
}
