import type { JSX } from "preact";
import { capitalize, duration, millis, number, plural, size } from "../core/format";
import { commandLine } from "../core/quote";
import { href, route } from "../core/route";
import { cluster, clusterError } from "../core/state";
import type { ShardStatus } from "@conclavehq/client/gen/cluster_pb";
import type { MemberView } from "@conclavehq/client/gen/inspect_pb";
import { Badge, Card, Command, Facts, Heading, Missing, Tag, type Tone } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { dash, Link, optional, Text } from "../ui/text";

/** A busy member shows this much lag only because the members are not asked at the same instant. */
const inSyncLag = 100n;

export const conditions: Record<string, [Tone, string]> = {
  slow_disk: ["amber", "Slow disk"],
  slow_cpu: ["amber", "Slow CPU"],
  slow_network: ["amber", "Slow network"],
  stale: ["red", "Aside: cannot keep up"],
  unconfirmed: ["red", "Not known to be current"],
  low_disk: ["red", "Aside: low on disk space"],
};

/** A learner that keeps up is at most this many seconds behind. */
const lagNotice = 5n;

function stateOf({ member, lag, condition, learnerLag }: MemberView): [Tone, string] {
  if (clusterError.value) return ["faint", "Unknown"];
  if (member?.status !== "started") return [member?.status === "unreachable" ? "red" : "amber", capitalize(member?.status ?? "")];
  if (member.isLearner && !learnerLag) return ["amber", "Lag unknown"];
  if (learnerLag && learnerLag.seconds >= lagNotice) return ["amber", `${learnerLag.seconds} s behind`];
  if (condition) return conditions[condition] ?? ["amber", "Unwell"];
  if (!cluster.value?.hasQuorum) return ["amber", "Up, without a quorum"];
  return lag > inSyncLag ? ["amber", `${plural(lag, "entry", "entries")} behind`] : ["green", "In sync"];
}

export function tolerance(): string {
  const view = cluster.value;
  if (!view || clusterError.value) return "";
  if (view.shardsWithoutQuorum.length) return `No quorum in ${plural(view.shardsWithoutQuorum.length, "shard")}`;
  return !view.hasQuorum ? "No quorum" : view.toleratedFailures ? `Tolerates ${plural(view.toleratedFailures, "failure")}` : "Tolerates no failure";
}

function Roles({ of: { member } }: { of: MemberView }): JSX.Element {
  return (
    <>
      {member?.isLeader && <Tag>Leader</Tag>} {member?.isLearner && <Tag>Learner</Tag>}
    </>
  );
}

/** The members in the overview. */
export function MemberList(): JSX.Element {
  return (
    <>
      {cluster.value?.members.map((view) => {
        const [tone, state] = stateOf(view);
        return (
          <a class="finding" href={href("members", view.member?.name)}>
            <i class={`dot ${tone}`} />
            <div>
              <div class="row">
                <b class="cut">
                  <Text of={view.member?.name ?? ""} />
                </b>
                <Roles of={view} />
              </div>
              <small>
                {state}
                {view.uptime && !clusterError.value && ` · up ${duration(millis(view.uptime))}`}
              </small>
            </div>
            {view.freeBytes !== undefined && <small class="end">{size(view.freeBytes)} free</small>}
          </a>
        );
      })}
    </>
  );
}

const memberColumns: Column<MemberView>[] = [
  { title: "Member", class: "text", cell: ({ member }) => <Link to={href("members", member?.name)} name={member?.name ?? ""} /> },
  {
    title: "State",
    cell: (view) => (
      <span class="row state">
        <i class={`dot ${stateOf(view)[0]}`} />
        {stateOf(view)[1]}
        <Roles of={view} />
      </span>
    ),
  },
  { title: "Version", class: "text soft wide", cell: ({ member }) => optional(member?.version) },
  { title: "Uptime", class: "number soft wide", cell: ({ uptime }) => (uptime ? duration(millis(uptime)) : dash) },
  { title: "Free disk", class: "number soft wide", cell: ({ freeBytes }) => (freeBytes === undefined ? dash : size(freeBytes)) },
];

function shardColumns(members: MemberView[]): Column<ShardStatus>[] {
  return [
    { title: "Shard", cell: (s) => <><b>{String(s.shardId)}</b> <span class="faint">{s.kind}</span></> },
    { title: "Leader", class: "text", cell: (s) => (s.leader ? <Text of={s.leader} /> : <Tag tone="red">None</Tag>) },
    { title: "Term", class: "number soft", cell: (s) => number(s.term) },
    ...members.map(({ member, shards }) => ({
      title: `Applied on ${member?.name}`,
      class: "number soft text wide",
      cell: (s: ShardStatus) => optional(shards.filter(({ shardId, remote }) => shardId === s.shardId && !remote).map(({ appliedIndex }) => number(appliedIndex))[0]),
    })),
  ];
}

export function MembersScreen(): JSX.Element {
  const { namespace, name } = route.value;
  const view = cluster.value;
  const chosen = view?.members.find(({ member }) => member?.name === name)?.member;
  return (
    <>
      <Heading title="Members" about={view && <>Cluster {view.clusterId.toString(16)}, as seen by <Text of={view.node} />.</>} />
      {!view && <Missing of={{ error: clusterError.value }} />}
      {problemsOf(view).length > 0 && (
        <Card title="Problems" count={problemsOf(view).length}>
          {problemsOf(view).map(({ text, critical }) => (
            <div class="finding">
              <Badge tone={critical ? "red" : "amber"} icon="alert" />
              <Text of={capitalize(text)} />
            </div>
          ))}
        </Card>
      )}
      {view && (
        <>
          <div class={chosen ? "split" : "stack"}>
            <Card title="Nodes" count={view.members.length} aside={<small class="end">{tolerance()}</small>} footer={<Command line={commandLine(namespace, "status", [])} />}>
              <Table columns={memberColumns} rows={view.members} id={({ member }) => member?.name ?? ""} chosen={({ member }) => member === chosen} />
            </Card>
            {chosen && (
              <Card title={<Text of={chosen.name} />}>
                <Facts
                  of={[
                    ["Client URLs", <Text of={chosen.clientUrls.join("\n")} multiline />],
                    ["Peer URL", <Text of={chosen.peerUrl} />],
                    ["Replica ID", String(chosen.replicaId)],
                  ]}
                />
              </Card>
            )}
          </div>
          <Card title="Shards" count={view.shards.length} aside={<small class="end wide">Each is a Raft group with its own leader</small>}>
            <Table columns={shardColumns(view.members)} rows={view.shards} id={(s) => String(s.shardId)} />
          </Card>
        </>
      )}
    </>
  );
}

/** Returns the problems of a cluster, and then its warnings. */
export function problemsOf(view: { problems: string[]; warnings: string[] } | undefined): { text: string; critical: boolean }[] {
  return view ? [...view.problems, ...view.warnings].map((text, i) => ({ text, critical: i < view.problems.length })) : [];
}
