import { Code } from "@connectrpc/connect";
import type { JSX } from "preact";
import { queues } from "../core/api";
import { clock } from "../core/clock";
import { capitalize, duration, millis } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { hrefWith, route } from "../core/route";
import { type Job, type JobAttempt, JobState } from "@conclavehq/client/gen/queue_pb";
import { ActionButton } from "../ui/action";
import { Icon } from "../ui/icon";
import { Card, Command, Empty, Facts, Missing, pairs, Tag } from "../ui/parts";
import { age, SessionLink, Text, ValueBlock, When } from "../ui/text";
import { onJob, stateName } from "./jobactions";

/** The most attempts in a job's history. */
const maxHistory = 16;

function ranFor({ worker, ended }: JobAttempt): string | undefined {
  return worker?.since && ended && duration(millis(ended) - millis(worker.since));
}

/** Returns the time from the enqueue, including any delay, until the first claim. */
function waited({ history, worker, enqueued, attempt, state }: Job): string | undefined {
  const first = history.find((one) => one.worker);
  if (history.length >= maxHistory || (first?.attempt ?? attempt) > 1) return undefined; // the first attempt may be forgotten
  const claimed = (first?.worker ?? worker)?.since;
  if (claimed) return duration(millis(claimed) - millis(enqueued));
  return state === JobState.DEAD || state === JobState.DONE ? undefined : `${age(enqueued)} so far`;
}

function Attempt({ of, latest }: { of: JobAttempt; latest: boolean }): JSX.Element {
  return (
    <li>
      <i class={`dot ${of.outcome === "acked" ? "green" : latest ? "red" : "faint"}`} />
      <p class="row">
        <span class="cut">
          {of.worker ? `Attempt ${of.attempt}` : capitalize(of.outcome)} <span class="faint">{of.worker && <Text of={of.worker.identity} />}</span>
        </span>
        <small class="end">
          {ranFor(of) && `ran ${ranFor(of)} · `}
          {clock(millis(of.ended))}
        </small>
      </p>
      <small>
        <Text of={of.reason || of.outcome} multiline />
      </small>
    </li>
  );
}

function timeLimit({ state, timeout, timeoutIn }: Job): string | undefined {
  if (state !== JobState.CLAIMED) return timeout && `${duration(millis(timeout))} per attempt`;
  return timeoutIn ? `ends within ${duration(millis(timeoutIn))}` : "None, so a handler that hangs keeps the job";
}

/** One job, with its body and attempts. */
export function JobCard({ jobId }: { jobId: bigint }): JSX.Element {
  const { namespace, name: queue } = route.value;
  const polled = usePoll([namespace, queue, jobId], (options) => queues.getJob({ namespace, queue, jobId }, options), { everyMs: 2000 });
  const job = polled.data?.job;
  if (!job) {
    return (
      <Card title={`Job ${jobId}`}>
        {polled.error?.code === Code.NotFound ? <Empty icon="check" title="This job was finished or removed" /> : <Missing of={polled} />}
      </Card>
    );
  }
  const { state } = job;
  const last = job.history.findLast((attempt) => attempt.worker);
  const aside = (
    <>
      <Tag tone={state === JobState.DEAD ? "red" : "soft"}>{capitalize(stateName(state))}</Tag>
      <span class="end" />
      <ActionButton needs={["admin", "queue", queue]} action={() => onJob(state === JobState.DONE ? "delete" : "cancel", job)}>
        {state === JobState.DONE ? "Delete…" : "Cancel…"}
      </ActionButton>
      {(state === JobState.DEAD || state === JobState.DELAYED || state === JobState.CLAIMED) && (
        <ActionButton needs={["admin", "queue", queue]} action={() => onJob("retry", job)}>
          <Icon name="retry" />
          Retry…
        </ActionButton>
      )}
    </>
  );
  return (
    <Card title={`Job ${jobId}`} aside={aside} footer={<Command line={commandLine(namespace, "why", [queue, String(jobId)])} />}>
      <Facts
        of={[
          ["Enqueued", <When at={job.enqueued} />],
          ["Waited", waited(job)],
          ["Ran for", !job.worker && last && ranFor(last)],
          ["Attempts", `${job.attempt} of ${job.maxAttempts}`],
          ["Worker", job.worker && <SessionLink card={job.worker} leaseId={job.leaseId} />],
          ["Progress", job.note && <Text of={job.note} multiline />],
          ["Running for", job.worker && age(job.worker.since)],
          ["Time limit", timeLimit(job)],
          ["Ready", state === JobState.DELAYED && job.dueIn && `in ${duration(millis(job.dueIn))}`],
          ["Waits for", job.behind > 0n && <a href={hrefWith({ job: String(job.behind) })}><b>Job {String(job.behind)}</b></a>],
          ["Group", job.group && <Text of={job.group} />],
          ["Lane", job.lane && <Text of={job.lane} />],
          ["Priority", job.priority],
          ["Dedup ID", job.dedupId && <Text of={job.dedupId} />],
          ["Headers", pairs(job.headers)],
        ]}
      />
      <ValueBlock title="Body" value={job.body} />
      {job.result && <ValueBlock title="Result" value={job.result} />}
      {job.stack && (
        <div class="part">
          <h3>Stack trace</h3>
          <pre tabIndex={0}>
            <Text of={job.stack} multiline />
          </pre>
        </div>
      )}
      {job.history.length > 0 && (
        <div class="part">
          <h3>Attempts</h3>
          <ol class="events">
            {job.history.toReversed().map((attempt, i) => (
              <Attempt of={attempt} latest={i === 0} />
            ))}
          </ol>
        </div>
      )}
    </Card>
  );
}
