// The limits and the pause of a queue, and its actions.
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { queueFlow, queues } from "../core/api";
import { clock } from "../core/clock";
import { duration, millis, number, plural } from "../core/format";
import { commandLine } from "../core/quote";
import { hrefWith, route } from "../core/route";
import { HeldBy, type QueuePause, type QueueStats } from "@conclavehq/client/gen/queue_pb";
import { type Action, ActionButton } from "../ui/action";
import { Icon } from "../ui/icon";
import { Card, Facts } from "../ui/parts";
import { Link, Text, When } from "../ui/text";
import { editPolicy } from "./queuepolicy";

function pause(namespace: string, queue: string): Action {
  return {
    title: <>Pause <Text of={queue} chip /></>,
    body: "Workers get no more jobs until the queue is resumed. Running jobs continue, and jobs can still be enqueued. If somebody has paused it meanwhile, nothing changes.",
    confirm: "Pause queue",
    reason: "optional",
    command: (reason) => commandLine(namespace, "queue pause", [queue], { reason }),
    run: async (steps, reason) => {
      await steps.run((requestId) => queueFlow.pauseQueue({ namespace, requestId, queue, reason, unlessPaused: true }));
      return "The queue is paused.";
    },
  };
}

function resume(namespace: string, queue: string, only: QueuePause): Action {
  return {
    title: <>Resume <Text of={queue} chip /></>,
    body: (
      <p>
        This ends the pause since {clock(millis(only.since))}
        {only.reason && <>, with the reason <Text of={only.reason} chip /></>}. Workers get the ready jobs again. If another pause has replaced it, nothing changes.
      </p>
    ),
    confirm: "Resume queue",
    command: () => commandLine(namespace, "queue resume", [queue]),
    run: async (steps) => {
      const { wasPaused } = await steps.run((requestId) => queueFlow.resumeQueue({ namespace, requestId, queue, only }));
      return wasPaused ? "The queue is resumed." : "The queue was no longer paused.";
    },
  };
}

function addJob(namespace: string, queue: string): Action {
  const text = signal("");
  return {
    title: <>Add a job to <Text of={queue} chip /></>,
    body: "The job is ready at once.",
    problem: () => (text.value ? undefined : "Enter a body."),
    fields: (
      <label class="field">
        Body
        <textarea
          required
          rows={5}
          onInput={(event) => {
            text.value = event.currentTarget.value;
          }}
        />
      </label>
    ),
    confirm: "Add job",
    command: () => commandLine(namespace, "queue put", [queue, text.value || "BODY"]),
    run: async (steps) => {
      const body = { kind: { case: "text", value: text.value } } as const;
      const { jobId } = await steps.run((requestId) => queues.enqueue({ namespace, requestId, queue, body }));
      return `Job ${jobId} was added.`;
    },
  };
}

export function QueueActions({ stats }: { stats: QueueStats }): JSX.Element {
  const { namespace, name } = route.value;
  return (
    <>
      <ActionButton needs={["write", "queue", name]} action={() => addJob(namespace, name)}>
        Add job…
      </ActionButton>
      <ActionButton needs={["admin", "queue", name]} action={() => editPolicy(namespace, name, stats.policy)}>
        Edit limits…
      </ActionButton>
      <ActionButton needs={["admin", "queue", name]} action={() => (stats.pause ? resume(namespace, name, stats.pause) : pause(namespace, name))}>
        <Icon name={stats.pause ? "play" : "pause"} />
        {stats.pause ? "Resume…" : "Pause…"}
      </ActionButton>
    </>
  );
}

export function Flow({ stats: { policy, pause, heldBy, pausedLanes } }: { stats: QueueStats }): JSX.Element | null {
  if (!policy && !pause && !pausedLanes) return null;
  const limit = (by: HeldBy, text: string): string => (heldBy === by ? `${text}, which holds jobs back now` : text);
  const rate = policy?.rate;
  return (
    <Card title="Flow control">
      <Facts
        of={[
          ["Paused", pause && <When at={pause.since} />],
          ["Reason", pause?.reason && <Text of={pause.reason} multiline />],
          ["Resumes", pause?.resumesIn && `within ${duration(millis(pause.resumesIn))}`],
          ["Lanes", pausedLanes ? <Link to={hrefWith({ tab: "lanes" })} name={limit(HeldBy.LANE_PAUSE, plural(pausedLanes, "paused lane"))} /> : undefined],
          ["Running", policy?.maxRunning ? limit(HeldBy.MAX_RUNNING, `at most ${number(policy.maxRunning)}`) : undefined],
          ["Per lane", policy?.maxRunningPerLane ? limit(HeldBy.MAX_RUNNING_PER_LANE, `at most ${number(policy.maxRunningPerLane)}`) : undefined],
          ["Rate", rate && limit(HeldBy.RATE, `${number(rate.tokens)} in ${duration(millis(rate.period))}`)],
          ["Time limit", policy?.jobTimeout && `${duration(millis(policy.jobTimeout))} per attempt`],
          ["Done jobs", policy?.retainDone && `kept for ${duration(millis(policy.retainDone))}`],
          ["Dead jobs", policy?.expireDead && `kept for ${duration(millis(policy.expireDead))}`],
        ]}
      />
    </Card>
  );
}
