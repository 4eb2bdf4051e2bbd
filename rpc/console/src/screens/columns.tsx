// The columns of the lists of resources.
import type { ComponentChildren, JSX } from "preact";
import { duration, millis, number, plural } from "../core/format";
import { href, hrefOf } from "../core/route";
import { type Resource, ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import type { Mutex } from "@conclavehq/client/gen/mutex_pb";
import type { Schedule } from "@conclavehq/client/gen/schedule_pb";
import { Count, Meter, Tag } from "../ui/parts";
import type { Column } from "../ui/table";
import { age, dash, identity, Link, optional, Text, When } from "../ui/text";

type Details = Exclude<Resource["details"], { case: undefined }>;
type DetailsOf<Case> = Extract<Details, { case: Case }>["value"];
type Cell<Case> = [title: string, classes: string, cell: (details: DetailsOf<Case>, resource: Resource) => ComponentChildren];

/** Returns the name column, followed by columns about the details of one kind. */
function columnsOf<Case extends Details["case"]>(kind: Case, title: string, cells: Cell<Case>[]): Column<Resource>[] {
  const name = ({ ref, details }: Resource): string => (details.case === "session" ? identity(details.value.card, details.value.leaseId) : (ref?.name ?? ""));
  return [
    { title, class: "text main", cell: (r) => <><Link to={hrefOf(r.ref, r.past ? { span: "7d" } : {})} name={name(r)} />{r.past && <small> only in the history</small>}</> },
    ...cells.map(([title, classes, cell]) => ({ title, class: classes, cell: (r: Resource) => r.details.case === kind && cell(r.details.value as DetailsOf<Case>, r) })),
  ];
}

export function holderOf(mutex: Mutex | undefined): JSX.Element {
  if (mutex?.used) return <>{mutex.limit === undefined ? plural(mutex.used, "share") : `${mutex.used} of ${plural(mutex.limit, "slot")}`}</>;
  if (mutex?.hold) return <Text of={identity(mutex.hold.card, mutex.hold.leaseId)} />;
  return <span class="faint">{mutex?.delayedFor ? "Awaits its last holder" : "Free"}</span>;
}

export function ScheduleState({ of }: { of: Schedule }): JSX.Element {
  if (of.problem) return <Tag tone="red">Failing</Tag>;
  return of.paused ? <Tag tone="amber">Paused</Tag> : <Tag>Active</Tag>;
}

/** A queue is unattended after the time that the server's finding has. */
const unattendedMs = 30_000;

export function queueColumns(brief: boolean): Column<Resource>[] {
  const late = (r: Resource): boolean => r.details.case === "queue" && !r.workers && !r.details.value.pause && millis(r.details.value.oldestReady) > unattendedMs;
  const more: Cell<"queue">[] = [
    ["Delayed", "number wide", (q) => <Count of={q.delayed} />],
    ["Blocked", "number wide", (q) => <Count of={q.blocked} />],
  ];
  return columnsOf("queue", "Queue", [
    ["Ready", "number", (q) => <Count of={q.ready} />],
    ["Claimed", "number wide", (q) => <Count of={q.claimed} />],
    ...(brief ? [] : more),
    ["Dead", "number", (q) => <Count of={q.dead} tone="red" />],
    ["Oldest", "number", (q, r) => (q.pause ? <span class="amber">Paused</span> : q.ready ? <span class={late(r) ? "amber" : "soft"}>{duration(millis(q.oldestReady))}</span> : dash)],
    ["Workers", "number wide", (_, r) => (late(r) ? <span class="amber">0</span> : <Count of={r.workers} />)],
  ]);
}

export interface Listing {
  about: string;
  /** The type of the permission. */
  thing: string;
  columns: Column<Resource>[];
  /** The labels of the orders by load and by age, if they are of use. */
  load?: string;
  age?: string;
  /** A command that creates one: the subcommand, its arguments and the rest. */
  example: [string, string[], string];
}

export const listings: Partial<Record<ResourceKind, Listing>> = {
  [ResourceKind.MUTEX]: {
    about: "Mutexes, read-write locks and semaphores that are held or waited for.",
    thing: "mutex",
    load: "Most waiters",
    age: "Longest hold",
    example: ["lock", ["invoice/42"], "-- sleep 60"],
    columns: columnsOf("mutex", "Lock", [
      ["Holder", "text soft", holderOf],
      ["Purpose", "text soft wide", (m) => optional(m.hold?.card?.purpose)],
      ["Held for", "number soft wide", (m) => age(m.hold?.card?.since)],
      ["Waiting", "number", (m) => <Count of={m.waiting} />],
    ]),
  },
  [ResourceKind.ELECTION]: {
    about: "Elections that have a leader.",
    thing: "election",
    load: "Most candidates",
    age: "Longest term",
    example: ["elect", ["scheduler", "me"], "-- sleep 60"],
    columns: columnsOf("election", "Election", [
      ["Leader", "text soft", (e) => optional(e.leader && identity(e.leader.card, e.leader.leaseId))],
      ["Term", "number soft wide", (e) => String(e.leader?.term ?? "")],
      ["Leads for", "number soft wide", (e) => age(e.leader?.card?.since)],
      ["Candidates", "number", (e) => <Count of={e.waiting} />],
    ]),
  },
  [ResourceKind.QUEUE]: {
    about: "Job queues, with their jobs by state.",
    thing: "queue",
    load: "Most jobs",
    age: "Oldest job",
    example: ["queue put", ["emails", "hello"], ""],
    columns: queueColumns(false),
  },
  [ResourceKind.SCHEDULE]: {
    about: "Cron expressions that add jobs to queues.",
    thing: "queue",
    example: ["schedule create", ["nightly", "report"], "--cron @daily --queue reports"],
    columns: columnsOf("schedule", "Schedule", [
      ["State", "", (s) => <ScheduleState of={s} />],
      ["Cron", "text soft wide", (s) => <Text of={s.cron} />],
      ["Queue", "text soft wide", (s) => <a href={href("queues", s.job?.queue)}>{optional(s.job?.queue)}</a>],
      ["Next run", "number soft wide", (s) => <When at={s.next[0]} planned />],
      ["Jobs", "number", (s) => <Count of={s.jobs} />],
    ]),
  },
  [ResourceKind.RATE]: {
    about: "Token buckets that are in use, or have a rate set by an administrator.",
    thing: "rate",
    example: ["limit set", ["api"], "--rate 100/s"],
    columns: columnsOf("rate", "Rate limit", [
      ["Rate", "soft", ({ rate }) => (rate ? `${number(rate.tokens)} per ${duration(millis(rate.period))}` : dash)],
      ["Set by", "soft wide", (r) => (r.set ? "An administrator" : "Its clients")],
      ["Full in", "number soft wide", (r) => (r.fullIn ? duration(millis(r.fullIn)) : dash)],
      [
        "Tokens left",
        "number",
        (r) => (
          <>
            <Meter tone="faint" share={Number(r.left) / Number(r.rate?.burst ?? 1)} />
            <b>{number(r.left)}</b>
          </>
        ),
      ],
    ]),
  },
  [ResourceKind.COUNTER]: {
    about: "Counters that are not 0, or have given out IDs.",
    thing: "counter",
    example: ["counter add", ["orders", "1"], ""],
    columns: columnsOf("counter", "Counter", [
      ["Highest ID", "number soft wide", (c) => (c.given ? number(c.given) : dash)],
      ["Value", "number", (c) => number(c.value)],
    ]),
  },
  [ResourceKind.BARRIER]: {
    about: "Barriers that a party has entered.",
    thing: "barrier",
    example: ["barrier enter", ["start"], "--parties 2"],
    columns: columnsOf("barrier", "Barrier", [
      ["State", "", ({ rounds: [r] }) => (r?.begun ? <Tag>Running</Tag> : <Tag tone="amber">Waiting</Tag>)],
      ["Rounds", "number soft wide", (b) => b.rounds.length],
      ["Inside", "number", ({ rounds: [r] }) => `${r?.inside ?? 0} of ${r?.parties ?? 0}`],
    ]),
  },
  [ResourceKind.PARTITION]: {
    about: "Groups that divide partitions among their members.",
    thing: "partition",
    example: ["partitions join", ["crawl"], "--of 16"],
    columns: columnsOf("partition", "Group", [
      ["Partitions", "number", (g) => number(g.of)],
      ["Members", "number", (g) => number(g.size)],
      ["Unowned", "number", (g) => number(g.unowned)],
    ]),
  },
  [ResourceKind.SERVICE]: {
    about: "Services that have a registered instance.",
    thing: "service",
    load: "Unhealthy first",
    example: ["service register", ["web", "10.0.0.7:80"], ""],
    columns: columnsOf("service", "Service", [
      ["State", "", (s) => (!s.serving ? <Tag tone="red">Unavailable</Tag> : s.serving < s.instances ? <Tag tone="amber">Partly serving</Tag> : <Tag>Serving</Tag>)],
      ["Serving", "number", (s) => `${number(s.serving)} of ${number(s.instances)}`],
    ]),
  },
  [ResourceKind.SESSION]: {
    about: "Sessions and other leases. Everything that a session holds ends with it.",
    thing: "",
    load: "Most held",
    age: "Oldest",
    example: ["lease grant", ["60s"], ""],
    columns: columnsOf("session", "Session", [
      ["Host", "text soft wide", (s) => optional(s.card?.host)],
      ["Age", "number soft wide", (s) => age(s.card?.since)],
      ["TTL", "number soft wide", (s) => (s.disconnected ? <Tag tone="amber">Disconnected</Tag> : duration(millis(s.ttl)))],
      ["Holds", "number", (_, { possessions: p }) => (p ? <Count of={p.grants} /> : dash)],
      ["Waits", "number", (_, { possessions: p }) => (p ? <Count of={p.waits} /> : dash)],
      ["Instances", "number wide", (_, { possessions: p }) => (p ? <Count of={p.instances} /> : dash)],
    ]),
  },
};
