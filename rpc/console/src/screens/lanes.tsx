// The lanes of a queue, and their actions.
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { lanes, queueFlow } from "../core/api";
import { number, plural } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, route } from "../core/route";
import type { JobCursor } from "@conclavehq/client/gen/queueadmin_pb";
import type { Lane } from "@conclavehq/client/gen/queueflow_pb";
import { type Action, ActionButton } from "../ui/action";
import { Card, Count, Empty, Missing, Tag } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { Text } from "../ui/text";

const pageSize = 100;

function togglePause({ lane, paused }: Lane): Action {
  const { namespace, name: queue } = route.value;
  const verb = paused ? "Resume" : "Pause";
  return {
    title: <>{verb} lane <Text of={lane} chip /></>,
    body: paused ? "Workers get the ready jobs of this lane again." : "Workers get no more jobs of this lane until it is resumed. Its running jobs continue.",
    confirm: `${verb} lane`,
    command: () => commandLine(namespace, `queue ${verb.toLowerCase()}`, [queue], { lane }),
    run: async (steps) => {
      await steps.run<unknown>((requestId) => (paused ? lanes.resumeLane : lanes.pauseLane)({ namespace, requestId, queue, lane }));
      return paused ? "The lane is resumed." : "The lane is paused.";
    },
  };
}

/** Pauses a lane that is not listed, such as one that has only delayed jobs. */
function pauseByName(): Action {
  const { namespace, name: queue } = route.value;
  const lane = signal("");
  return {
    title: "Pause a lane",
    body: "Workers get no jobs of this lane until it is resumed. A lane that has only delayed jobs is not listed before that.",
    problem: () => (lane.value ? undefined : "Enter a lane."),
    fields: (
      <label class="field">
        Lane
        <input
          required
          onInput={(event) => {
            lane.value = event.currentTarget.value;
          }}
        />
      </label>
    ),
    confirm: "Pause lane",
    command: () => commandLine(namespace, "queue pause", [queue], { lane: lane.value || "LANE" }),
    run: async (steps) => {
      await steps.run((requestId) => lanes.pauseLane({ namespace, requestId, queue, lane: lane.value }));
      return "The lane is paused.";
    },
  };
}

function purge({ lane }: Lane, lastJobId: bigint): Action {
  const { namespace, name: queue } = route.value;
  let cursor: JobCursor | undefined;
  let removed = 0n;
  return {
    title: <>Purge lane <Text of={lane} chip /></>,
    body: `The jobs of this lane up to ID ${lastJobId} are removed, also delayed and dead ones. Claimed and newer jobs are kept. This cannot be undone.`,
    confirm: "Purge lane",
    destructive: true,
    reason: "optional",
    command: (reason) => commandLine(namespace, "queue purge", [queue], { lane, reason }),
    run: async (steps, reason, progress) => {
      do {
        const step = await steps.run((requestId) => lanes.purgeLane({ namespace, requestId, queue, lane, reason, lastJobId, cursor }));
        [cursor, removed] = [step.cursor, removed + step.removed];
        progress(`${number(removed)} removed…`);
      } while (cursor);
      return `${plural(removed, "job was", "jobs were")} removed.`;
    },
  };
}

function LaneActions({ of, lastJobId }: { of: Lane; lastJobId: bigint }): JSX.Element | null {
  const needs: ["admin", string, string] = ["admin", "queue", route.value.name];
  if (!of.lane) return null;
  return (
    <div class="actions">
      <ActionButton needs={needs} class="quiet" action={() => togglePause(of)}>
        {of.paused ? "Resume lane…" : "Pause lane…"}
      </ActionButton>
      <ActionButton needs={needs} class="quiet" action={() => purge(of, lastJobId)}>
        Purge lane…
      </ActionButton>
    </div>
  );
}

const laneColumns = (lastJobId: bigint): Column<Lane>[] => [
  { title: "Lane", class: "text main", cell: ({ lane, paused }) => (lane ? <>{paused && <Tag tone="amber">Paused</Tag>} <Text of={lane} /></> : <span class="soft">Without a lane</span>) },
  { title: "Ready", class: "number", cell: (lane) => <Count of={lane.ready} /> },
  { title: "Claimed", class: "number wide", cell: (lane) => <Count of={lane.claimed} /> },
  { title: "Actions", class: "number", cell: (lane) => <LaneActions of={lane} lastJobId={lastJobId} /> },
];

export function Lanes({ lastJobId }: { lastJobId: bigint }): JSX.Element {
  const { namespace, name: queue, params } = route.value;
  const { after } = params;
  const polled = usePoll([namespace, queue, after], (options) => queueFlow.listLanes({ namespace, queue, after, limit: pageSize }, options), { everyMs: 2000 });
  const { data } = polled;
  const next = data?.more && (
    <a class="button quiet" href={href("queues", queue, { tab: "lanes", after: data.lanes.at(-1)?.lane })}>
      Next page
    </a>
  );
  const empty = <Empty icon="queue" title="No lane has a ready or claimed job" />;
  const byName = (
    <ActionButton needs={["admin", "queue", queue]} class="quiet end" action={pauseByName}>
      Pause by name…
    </ActionButton>
  );
  return (
    <Card title="Lanes" aside={byName} footer={next}>
      {data ? <Table columns={laneColumns(lastJobId)} rows={data.lanes} id={({ lane }) => lane} empty={empty} /> : <Missing of={polled} />}
    </Card>
  );
}
