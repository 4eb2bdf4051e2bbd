import type { JSX } from "preact";
import { schedules } from "../core/api";
import { clockIn, now } from "../core/clock";
import { duration, millis, number } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, route } from "../core/route";
import { ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { Missed, type Schedule } from "@conclavehq/client/gen/schedule_pb";
import { type Action, ActionButton } from "../ui/action";
import { Icon } from "../ui/icon";
import { Card, Empty, Facts, MissingPage, Title } from "../ui/parts";
import { Table } from "../ui/table";
import { Link, Text, ValueBlock } from "../ui/text";
import { ScheduleState } from "./columns";
import { Explanation } from "./explained";

const unlessReplaced = "If the schedule has been replaced meanwhile, nothing changes.";

function pauseOrResume({ name, version, paused: resume }: Schedule): Action {
  const { namespace } = route.value;
  const verb = resume ? "Resume" : "Pause";
  return {
    title: <>{verb} <Text of={name} chip /></>,
    body: `${resume ? "It continues with its next time. Times that passed during the pause get no job." : "It adds no job until it is resumed. Its existing jobs stay."} ${unlessReplaced}`,
    confirm: `${verb} schedule`,
    command: () => commandLine(namespace, `schedule ${verb.toLowerCase()}`, [name]),
    run: async (steps) => {
      await steps.run((requestId) => schedules.pauseSchedule({ namespace, requestId, name, resume, version }));
      return `The schedule was ${resume ? "resumed" : "paused"}.`;
    },
  };
}

function runNow({ name, version, job, noOverlap }: Schedule): Action {
  const { namespace } = route.value;
  return {
    title: <>Run <Text of={name} chip /> now</>,
    body: <p>One job is added to <Text of={job?.queue ?? ""} chip />{noOverlap && ", unless an earlier job of this schedule is unfinished, because it allows no overlap"}. The next regular run stays as it is. {unlessReplaced}</p>,
    confirm: "Run schedule",
    command: () => commandLine(namespace, "schedule run", [name]),
    run: async (steps) => `Job ${(await steps.run((requestId) => schedules.runSchedule({ namespace, requestId, name, version }))).jobId} was added.`,
  };
}

const missedPolicies = { [Missed.UNSPECIFIED]: "One job for all", [Missed.ALL]: "One job each", [Missed.NONE]: "No job" };

export function ScheduleScreen(): JSX.Element {
  const { namespace, name } = route.value;
  const polled = usePoll([namespace, name], (options) => schedules.getSchedule({ namespace, name }, options), { everyMs: 2000 });
  const schedule = polled.data?.schedule;
  if (!schedule) return <MissingPage name={name} of={polled} />;
  const [zone, queue] = [schedule.timeZone || "UTC", schedule.job?.queue ?? ""];
  const columns = [
    { title: "Time", cell: (at: number) => clockIn(at, zone) },
    { title: "In", class: "number soft", cell: (at: number) => duration(at - now.value) },
  ];
  return (
    <>
      <Title name={name} tags={<ScheduleState of={schedule} />}>
        <ActionButton needs={["write", "queue", name]} action={() => pauseOrResume(schedule)}>
          <Icon name={schedule.paused ? "play" : "pause"} />
          {schedule.paused ? "Resume…" : "Pause…"}
        </ActionButton>
        <ActionButton needs={["write", "queue", name]} action={() => runNow(schedule)}>
          Run now…
        </ActionButton>
      </Title>
      <Explanation kind={ResourceKind.SCHEDULE} title="State" />
      <div class="split">
        <Card title="Next runs">
          <Table columns={columns} rows={schedule.next.map(millis)} id={String} empty={<Empty icon="pause" title="No run is planned" />} />
        </Card>
        <Card title="Definition">
          <Facts
            of={[
              ["Cron", <code><Text of={schedule.cron} /></code>],
              ["Time zone", <Text of={zone} />],
              ["Queue", <Link to={href("queues", queue)} name={queue} />],
              ["Overlap", schedule.noOverlap ? "Not allowed" : "Allowed"],
              ["Missed runs", missedPolicies[schedule.missed]],
              ["Jobs added", number(schedule.jobs)],
              ["Last job", schedule.lastJobId > 0n && <Link to={href("queues", queue, { job: String(schedule.lastJobId) })} name={String(schedule.lastJobId)} />],
            ]}
          />
          <ValueBlock title="Body" value={schedule.job?.body} />
        </Card>
      </div>
    </>
  );
}
