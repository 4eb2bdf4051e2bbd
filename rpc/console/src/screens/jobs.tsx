import type { JSX } from "preact";
import { inspect } from "../core/api";
import { clock } from "../core/clock";
import { capitalize, compact, duration, millis, number, plural } from "../core/format";
import { usePoll } from "../core/poll";
import { hrefWith, idOf, route } from "../core/route";
import type { GroupDeadJobsResponse, JobErrorGroup } from "@conclavehq/client/gen/inspect_pb";
import { type Job, JobState, type QueueStats } from "@conclavehq/client/gen/queue_pb";
import { ActionButton } from "../ui/action";
import { Icon } from "../ui/icon";
import { Card, Empty, Filter, Meter, Missing, ReadAt } from "../ui/parts";
import { type Column, Table, useSteady } from "../ui/table";
import { age, optional, Text, textOf } from "../ui/text";
import { JobCard } from "./job";
import { onDead, purge, stateName } from "./jobactions";

const pageSize = 25;

/** The parameters that belong to one filter. */
const firstPage = { after: undefined, priority: undefined, completion: undefined, job: undefined };

function Groups({ dead }: { dead: GroupDeadJobsResponse }): JSX.Element | null {
  const { error } = route.value.params;
  const steady = useSteady(dead.groups, (group) => group.error);
  const span = ({ first, last }: JobErrorGroup): string => [...new Set([first, last].map((at) => clock(millis(at), false)))].join(" – ");
  if (!steady.rows.length) return null;
  return (
    <div class="causes" {...steady.handlers}>
      {steady.rows.map(({ id, row, gone }) => (
        <a key={id} href={hrefWith({ ...firstPage, error: id === error ? undefined : id })} class={gone ? "gone" : id === error ? "chosen" : undefined} aria-current={id === error || undefined}>
          <code>
            <Text of={row.error} />
          </code>
          <small class="number wide">{span(row)}</small>
          <Meter tone="red" share={Number(row.jobs) / Number(dead.examined)} />
          <b class="number">{compact(row.jobs)}</b>
        </a>
      ))}
      {dead.examined < dead.dead && <small>These are the newest {number(dead.examined)} of {plural(dead.dead, "dead job")}.</small>}
    </div>
  );
}

function columnsOf(state: JobState, jobs: Job[]): Column<Job>[] {
  const ended = (job: Job): string => clock(millis(job.history[0]?.ended));
  const last: Partial<Record<JobState, Column<Job>>> = {
    [JobState.CLAIMED]: { title: "Running for", cell: (job) => age(job.worker?.since) },
    [JobState.DEAD]: { title: "Died", cell: ended },
    [JobState.DONE]: { title: "Finished", cell: ended },
    [JobState.DELAYED]: { title: "Ready in", cell: (job) => duration(millis(job.dueIn)) },
    [JobState.BLOCKED]: { title: "Behind job", cell: (job) => String(job.behind) },
  };
  const ifAny = (title: string, text: (job: Job) => string): Column<Job>[] => (jobs.some(text) ? [{ title, class: "text soft wide", cell: (job) => optional(text(job)) }] : []);
  return [
    { title: "Job", cell: ({ jobId }) => <a href={hrefWith({ job: String(jobId) })}><b>{String(jobId)}</b></a> },
    { title: "Body", class: "text main soft", cell: (job) => <code>{optional(textOf(job.body))}</code> },
    ...ifAny("Lane", (job) => job.lane),
    ...ifAny("Progress", (job) => job.note),
    { title: state === JobState.CLAIMED ? "Worker" : "Last worker", class: "text soft wide", cell: (job) => optional((job.worker ?? job.history[0]?.worker)?.identity) },
    { title: "Attempts", class: "number soft wide", cell: (job) => `${job.attempt} of ${job.maxAttempts}` },
    { ...(last[state] ?? { title: "Age", cell: (job: Job) => age(job.enqueued) }), class: "number soft" },
  ];
}

interface BulkProps {
  state: JobState;
  count: bigint;
  stats: QueueStats;
  dead: GroupDeadJobsResponse | undefined;
}

function BulkActions({ state, count, stats, dead }: BulkProps): JSX.Element | null {
  const { name, params } = route.value;
  const group = dead?.groups.find(({ error }) => error === params.error);
  const needs: ["admin", string, string] = ["admin", "queue", name];
  const unless = params.q !== undefined && "Clear the text filter first: this action does not use it.";
  if (!count || (state === JobState.DEAD && !dead) || (params.error !== undefined && !group)) return null;
  // A group's count covers only the jobs that were examined.
  const jobs = group && dead ? `${dead.examined < dead.dead ? "at least " : ""}${plural(group.jobs, "job")}` : plural(dead?.dead ?? count, "job");
  return (
    <>
      <ActionButton needs={needs} unless={unless} class="end" action={() => (dead ? onDead("cancel", dead, jobs, group) : purge(state, count, stats.lastJobId))}>
        {dead ? "Cancel" : "Purge"} {jobs}…
      </ActionButton>
      {dead && (
        <ActionButton needs={needs} unless={unless} class="primary" action={() => onDead("retry", dead, jobs, group)}>
          <Icon name="retry" />
          Retry {jobs}…
        </ActionButton>
      )}
    </>
  );
}

/** Scrolls to a card that a narrow screen shows below the list. */
function reveal(card: HTMLElement | null): void {
  const list = card?.previousElementSibling;
  if (card && list && card.getBoundingClientRect().top >= list.getBoundingClientRect().bottom) card.scrollIntoView();
}

/** The jobs in one state, and the chosen one beside them. */
export function Jobs({ state, count, stats }: Omit<BulkProps, "dead">): JSX.Element {
  const { namespace, name: queue, params } = route.value;
  const isDead = state === JobState.DEAD;
  const after = { jobId: idOf(params.after), priority: Number(params.priority) | 0, completion: idOf(params.completion) };
  const request = { namespace, queue, state, contains: params.q, error: params.error, after, limit: pageSize, bodyLimit: 120, byCompletion: true };
  const found = usePoll([request], (options) => inspect.searchJobs(request, options), { keep: true });
  const dead = usePoll([namespace, queue], isDead ? (options) => inspect.groupDeadJobs({ namespace, queue }, options) : undefined).data;
  const { data } = found;
  const filtered = params.q !== undefined || params.error !== undefined;
  const chosen = idOf(params.job);
  const retention = `${plural(stats.ackedTotal, "job has", "jobs have")} completed. A job is kept only if it has a result, or for the retention time of the job or the queue.`;
  const footer = data && (count > 0n || after.jobId > 0n) && (
    <>
      <span class="soft">{filtered ? plural(data.jobs.length, "match", "matches") : `${number(data.jobs.length)} of ${plural(count, "job")}`}</span>
      {state === JobState.DONE && count < stats.ackedTotal && <span class="soft">{retention}</span>}
      <ReadAt at={data.readAt} />
      {after.jobId > 0n && (
        <a class="button quiet" href={hrefWith(firstPage)}>
          First page
        </a>
      )}
      {data.next && (
        <a class="button quiet" href={hrefWith({ after: String(data.next.jobId), priority: data.next.priority ? String(data.next.priority) : undefined, completion: data.next.completion ? String(data.next.completion) : undefined })}>
          {data.jobs.length < pageSize ? "Search further" : "Next page"}
        </a>
      )}
      <BulkActions state={state} count={count} stats={stats} dead={dead} />
    </>
  );
  const empty = (
    <Empty icon={filtered ? "search" : "queue"} title={filtered ? `No ${data?.next ? "match so far" : "job matches the filter"}` : `No ${stateName(state)} jobs`}>
      {state === JobState.DONE && !filtered && retention}
    </Empty>
  );
  const title = isDead ? "Grouped by last error" : `${capitalize(stateName(state))} jobs, ${state !== JobState.READY ? "newest" : "most urgent"} first`;
  return (
    <div class={chosen ? "split" : "stack"}>
      <Card title={title} aside={<Filter label="Filter by ID, body or error" resets={Object.keys(firstPage)} />} footer={footer}>
        {dead && <Groups dead={dead} />}
        {data ? <Table columns={columnsOf(state, data.jobs)} rows={data.jobs} id={(job) => String(job.jobId)} chosen={(job) => job.jobId === chosen} empty={empty} /> : <Missing of={found} />}
      </Card>
      {chosen > 0n && (
        <div key={String(chosen)} class="stack revealed" ref={reveal}>
          <JobCard jobId={chosen} />
        </div>
      )}
    </div>
  );
}
