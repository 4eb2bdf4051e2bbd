import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
// The actions on jobs. Each skips jobs that have left the state in which they were shown.
import { inspect, queueAdmin } from "../core/api";
import { number, plural } from "../core/format";
import { commandLine } from "../core/quote";
import { route } from "../core/route";
import type { GroupDeadJobsResponse, JobErrorGroup } from "@conclavehq/client/gen/inspect_pb";
import { type Job, JobState } from "@conclavehq/client/gen/queue_pb";
import type { JobCursor } from "@conclavehq/client/gen/queueadmin_pb";
import type { Action, Steps } from "../ui/action";
import { Text } from "../ui/text";

export type Verb = "retry" | "cancel" | "delete";

const words = {
  retry: { confirm: "Retry", done: "made ready", command: "queue kick", reason: undefined },
  cancel: { confirm: "Cancel", done: "canceled", command: "queue cancel", reason: "optional" },
  delete: { confirm: "Delete", done: "deleted", command: "queue cancel", reason: undefined },
} as const;

export function stateName(state: JobState): string {
  return JobState[state]?.toLowerCase() ?? "unknown";
}

interface Target {
  namespace: string;
  queue: string;
  onlyState: JobState;
}

function targetOf(onlyState: JobState): Target {
  return { namespace: route.value.namespace, queue: route.value.name, onlyState };
}

async function change(verb: Verb, steps: Steps, target: Target, jobIds: bigint[], reason: string): Promise<bigint> {
  if (verb === "retry") return (await steps.run((requestId) => queueAdmin.kickSelectedJobs({ ...target, requestId, jobIds }))).kicked;
  return (await steps.run((requestId) => queueAdmin.cancelJobs({ ...target, requestId, jobIds, reason }))).canceled;
}

export function onJob(verb: Verb, { jobId, state }: Job): Action {
  const [target, word] = [targetOf(state), words[verb]];
  const effect = {
    retry:
      state === JobState.CLAIMED
        ? "Its worker is told to stop, and the job becomes ready without losing an attempt. Another worker may start it before the first has stopped."
        : state === JobState.DEAD
          ? "The job becomes ready, with all its attempts."
          : "The job becomes ready now.",
    cancel: state === JobState.CLAIMED ? "The job is removed, and its worker is told to stop." : "The job is removed. This cannot be undone.",
    delete: "The job and its result are removed. This cannot be undone.",
  };
  return {
    title: <>{word.confirm} job {String(jobId)} of <Text of={target.queue} chip /></>,
    body: `${effect[verb]} If it is no longer ${stateName(state)}, nothing changes.`,
    confirm: `${word.confirm} job`,
    destructive: verb !== "retry",
    reason: word.reason,
    command: (reason) => commandLine(target.namespace, word.command, [target.queue, String(jobId)], { reason, state: verb === "retry" && state === JobState.CLAIMED ? "claimed" : undefined }),
    run: async (steps, reason) =>
      (await change(verb, steps, target, [jobId], reason)) ? `Job ${jobId} was ${word.done}.` : `Job ${jobId} is no longer ${stateName(state)}, so nothing was changed.`,
  };
}

/**
 * Acts on the jobs that were dead when they were grouped, and only on those of a group if there is one.
 * It searches them on the server, so that it is not limited to the rows that were loaded.
 */
export function onDead(verb: Verb, { lastJobId, groups }: GroupDeadJobsResponse, count: string, group: JobErrorGroup | undefined): Action {
  const [target, word, error] = [targetOf(JobState.DEAD), words[verb], group?.error];
  const { namespace, queue } = target;
  const millis = (time?: Timestamp): number => (time ? timestampMs(time) : 0);
  const diedBy = Math.max(...groups.map(({ last }) => millis(last)));
  // A repeated run resumes with the same page.
  let after: { jobId: bigint } | undefined = { jobId: lastJobId + 1n };
  let page: bigint[] = [];
  let done = 0n;
  return {
    title: <>{word.confirm} {count} of <Text of={queue} chip /></>,
    body: (
      <>
        <p>
          {verb === "retry" ? "They become ready, with all their attempts." : "They are removed. This cannot be undone."} This covers the jobs that are dead now
          {group ? ", and whose last error matches:" : "."}
        </p>
        {group && (
          <pre tabIndex={0}>
            <Text of={group.error} multiline />
          </pre>
        )}
      </>
    ),
    confirm: `${word.confirm} ${count}`,
    destructive: verb === "cancel",
    reason: word.reason,
    command: (reason) => commandLine(namespace, word.command, [queue], { error, state: group ? undefined : "dead", reason }),
    run: async (steps, reason, progress) => {
      for (;;) {
        if (page.length) done += await change(verb, steps, target, page, reason);
        page = [];
        if (!after) return `${plural(done, "job was", "jobs were")} ${word.done}.`;
        progress(`${number(done)} done…`);
        const found = await inspect.searchJobs({ namespace, queue, state: JobState.DEAD, error, after, limit: 1000 });
        [page, after] = [found.jobs.filter((job) => millis(job.history.at(-1)?.ended) <= diedBy).map((job) => job.jobId), found.next];
      }
    },
  };
}

/** Removes the jobs in a state up to an ID. */
export function purge(state: JobState, count: bigint, lastJobId: bigint): Action {
  const { namespace, queue } = targetOf(state);
  const what = plural(count, `${stateName(state)} job`);
  let cursor: JobCursor | undefined;
  let removed = 0n;
  return {
    title: <>Purge {what} of <Text of={queue} chip /></>,
    body: `The ${stateName(state)} jobs up to ID ${lastJobId} are removed${state === JobState.CLAIMED ? ", and their workers are told to stop" : ""}, also those that become ${stateName(state)} before you confirm. Newer jobs are kept. This cannot be undone.`,
    confirm: `Purge ${what}`,
    destructive: true,
    reason: "optional",
    command: (reason) => commandLine(namespace, "queue purge", [queue], { state: stateName(state), reason }),
    run: async (steps, reason, progress) => {
      do {
        const step = await steps.run((requestId) => queueAdmin.purgeQueue({ namespace, requestId, queue, state, reason, lastJobId, cursor }));
        [cursor, removed] = [step.cursor, removed + step.removed];
        progress(`${number(removed)} removed…`);
      } while (cursor);
      return `${plural(removed, "job was", "jobs were")} removed.`;
    },
  };
}
