import type { JSX } from "preact";
import { placement } from "../core/api";
import { capitalize, duration, millis, number, plural, size } from "../core/format";
import { usePoll } from "../core/poll";
import { href } from "../core/route";
import { cluster } from "../core/state";
import type { GetPlacementResponse, PlacedNode, PlacedReplica, PlacedShard } from "@conclavehq/client/gen/placement_pb";
import { Badge, Card, Command, Empty, Heading, Missing, Tag, type Tone } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { age, dash, Link, optional, Text } from "../ui/text";
import { conditions } from "./members";

/** The most shards, and namespaces or replicas in one cell, that are listed. */
const maxShards = 200;
const maxInCell = 16;

function some(names: string[]): string {
  return names.slice(0, maxInCell).join(", ") + (names.length > maxInCell ? ` and ${number(names.length - maxInCell)} more` : "");
}

function stateOf({ name, reachable, draining, replicas }: PlacedNode): [Tone, string] {
  const condition = cluster.value?.members.find(({ member }) => member?.name === name)?.condition;
  if (condition) return conditions[condition] ?? ["amber", "Unwell"];
  if (!reachable) return ["red", "Unreachable"];
  return draining ? ["amber", replicas ? "Draining" : "Drained"] : ["green", "Up"];
}

function nodeColumns(shards: PlacedShard[]): Column<PlacedNode>[] {
  const held = ({ name }: PlacedNode): string[] => shards.filter((s) => s.replicas.some((r) => r.node === name)).map((s) => String(s.shardId));
  return [
    { title: "Zone", class: "text", cell: (n) => optional(n.zone) },
    { title: "Node", class: "text", cell: (n) => <Link to={href("members", n.name)} name={n.name} /> },
    {
      title: "State",
      cell: (n) => (
        <span class="row state">
          <i class={`dot ${stateOf(n)[0]}`} />
          {stateOf(n)[1]}
        </span>
      ),
    },
    { title: "Shards", class: "text main soft wide", cell: (n) => optional(some(held(n))) },
    { title: "Replicas", class: "number", cell: (n) => number(n.replicas) },
    { title: "Leaders", class: "number soft wide", cell: (n) => number(n.leaders) },
  ];
}

function replicaName({ node, role, reachable }: PlacedReplica): string {
  const notes = [role !== "voting" && role, !reachable && "unreachable"].filter(Boolean);
  return notes.length ? `${node} (${notes.join(", ")})` : node;
}

function ShardState({ of: s }: { of: PlacedShard }): JSX.Element {
  if (s.state !== "active") return <Tag tone="blue">{capitalize(s.state)}</Tag>;
  if (!s.leader) return <Tag tone="red">No leader</Tag>;
  return s.underReplicated ? <Tag tone="amber">Under-replicated</Tag> : <span class="soft">Healthy</span>;
}

/** Returns the first shards, and all others that are not healthy. */
function listed(shards: PlacedShard[]): PlacedShard[] {
  return shards.filter((s, i) => i < maxShards || s.state !== "active" || !s.leader || s.underReplicated);
}

const shardColumns: Column<PlacedShard>[] = [
  { title: "Shard", cell: (s) => <b>{String(s.shardId)}</b> },
  { title: "State", cell: (s) => <ShardState of={s} /> },
  { title: "Replicas", class: "text main", cell: (s) => optional(some(s.replicas.map(replicaName))) },
  { title: "Leader", class: "text soft wide", cell: (s) => optional(s.leader) },
  { title: "Namespaces", class: "text main soft wide", cell: (s) => optional(some(s.namespaces)) },
  { title: "Size", class: "number soft wide", cell: (s) => (s.sizeBytes ? size(s.sizeBytes) : dash) },
];

function describeMove(shard: bigint, { node, role, replaces }: PlacedReplica): string {
  if (role === "leaving") return `Shard ${shard} is leaving ${node}`;
  return replaces ? `Shard ${shard} is moving from ${replaces} to ${node}` : `Shard ${shard} is adding a replica on ${node}`;
}

function Moves({ of: shards }: { of: PlacedShard[] }): JSX.Element {
  const blocked = shards.filter((s) => s.blocked).map((s) => ({ blocked: true, title: `Shard ${s.shardId} is blocked`, detail: s.blocked }));
  const moving = shards.flatMap((s) =>
    s.replicas.filter((r) => r.role !== "voting").map((r) => ({ blocked: false, title: describeMove(s.shardId, r), detail: [r.reason, r.since && `for ${age(r.since)}`].filter(Boolean).join(" · ") })),
  );
  const moves = [...moving, ...blocked];
  return (
    <Card title="Moves" count={moves.length}>
      {moves.length === 0 && <Empty icon="check" title="No replica is moving" />}
      {moves.map((move) => (
        <div class="finding">
          <Badge tone={move.blocked ? "amber" : "blue"} icon={move.blocked ? "alert" : "right"} />
          <div>
            <b>
              <Text of={move.title} />
            </b>
            <div class="soft">
              <Text of={capitalize(move.detail)} />
            </div>
          </div>
        </div>
      ))}
    </Card>
  );
}

function policy({ replicas, repairAfter, balance }: GetPlacementResponse): string {
  if (!replicas) return "Placement is off: every node has every shard.";
  return `${plural(replicas, "replica")} per data shard. Repair begins after ${duration(millis(repairAfter))}, and balancing is ${balance ? "on" : "off"}.`;
}

export function PlacementScreen(): JSX.Element {
  const polled = usePoll([], (options) => placement.getPlacement({}, options));
  const view = polled.data;
  const nodes = [...(view?.nodes ?? [])].sort((a, b) => a.zone.localeCompare(b.zone) || a.name.localeCompare(b.name, "en", { numeric: true }));
  return (
    <>
      <Heading title="Placement" about={view && policy(view)} />
      {!view && <div class="card"><Missing of={polled} /></div>}
      {view && view.warnings.length > 0 && (
        <Card title="Warnings" count={view.warnings.length}>
          {view.warnings.map((warning) => (
            <div class="finding">
              <Badge tone="amber" icon="alert" />
              <Text of={capitalize(warning)} />
            </div>
          ))}
        </Card>
      )}
      {view && (
        <>
          <Card title="Nodes by zone" count={nodes.length}>
            <Table columns={nodeColumns(view.shards)} rows={nodes} id={(n) => n.name} />
          </Card>
          {view.replicas > 0 && <Moves of={view.shards} />}
          <Card title="Data shards" count={view.shards.length} aside={view.shards.length > maxShards && <small class="end">After the first {maxShards}, healthy ones are omitted.</small>} footer={<Command line="conclave shard list" />}>
            <Table columns={shardColumns} rows={listed(view.shards)} id={(s) => String(s.shardId)} />
          </Card>
        </>
      )}
    </>
  );
}
