import { Code } from "@connectrpc/connect";
import type { JSX } from "preact";
import { inspect } from "../core/api";
import { fromBytes } from "../core/bytes";
import { duration, millis } from "../core/format";
import { usePoll } from "../core/poll";
import { hrefOf, hrefWith, idOf, route } from "../core/route";
import { type Possession, ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { sectionFor } from "../shell/sections";
import { Icon } from "../ui/icon";
import { Card, Empty, Facts, Meter, MissingPage, ownerFacts, Tag, Title } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { dash, identity, Link, Text, When } from "../ui/text";

const verbs: Partial<Record<ResourceKind, string>> = {
  [ResourceKind.MUTEX]: "Holds",
  [ResourceKind.ELECTION]: "Leads",
  [ResourceKind.BARRIER]: "Is inside",
  [ResourceKind.PARTITION]: "Is a member",
  [ResourceKind.KEY]: "Keeps alive",
};

function relation({ resource, waits, jobId, instanceId }: Possession): JSX.Element {
  if (waits && resource?.kind === ResourceKind.ELECTION) return <>Is a candidate</>;
  if (waits) return resource?.kind === ResourceKind.MUTEX ? <Tag tone="amber">Waits</Tag> : <>Waits</>;
  return <Text of={jobId ? `Claims job ${jobId}` : instanceId ? `Registers ${instanceId}` : (verbs[resource?.kind ?? ResourceKind.UNSPECIFIED] ?? "")} />;
}

function nameOf({ resource, keyBytes }: Possession): string {
  return resource?.name || fromBytes(keyBytes);
}

const columns: Column<Possession>[] = [
  {
    title: "Resource",
    class: "text main",
    cell: (p) => {
      const params = p.jobId ? { tab: "claimed", job: String(p.jobId) } : { instance: p.instanceId || undefined };
      return (
        <>
          <Icon name={sectionFor(p.resource?.kind)?.icon ?? "alert"} class="faint" />
          <Link to={hrefOf({ kind: p.resource?.kind ?? ResourceKind.UNSPECIFIED, name: nameOf(p) }, params)} name={nameOf(p)} />
        </>
      );
    },
  },
  { title: "Section", class: "soft wide", cell: (p) => sectionFor(p.resource?.kind)?.title },
  { title: "Relation", class: "text soft", cell: relation },
  { title: "Token", class: "number soft wide", cell: (p) => (p.token ? String(p.token) : dash) },
];

export function SessionScreen(): JSX.Element {
  const { namespace, name, params } = route.value;
  const request = { namespace, leaseId: idOf(name), offset: Math.min(Number(idOf(params.offset)), 100_000) };
  const polled = usePoll([request], (options) => inspect.listPossessions(request, options));
  const session = polled.data?.session;
  if (polled.error?.code === Code.NotFound) {
    return (
      <>
        <Title name={`Session ${name}`} />
        <div class="card">
          <Empty icon="pulse" title="This session has ended">
            {polled.error.rawMessage.includes("release_on_disconnect") && "It expired because its client disconnected. "}
            Everything that it held was released with it.
          </Empty>
        </div>
      </>
    );
  }
  if (!polled.data || !session) return <MissingPage name={`Session ${name}`} of={polled} />;
  const { possessions, nextOffset } = polled.data;
  const [left, ttl] = [millis(session.remaining), millis(session.ttl)];
  const footer = (request.offset > 0 || nextOffset > 0) && (
    <>
      {request.offset > 0 && (
        <a class="button quiet" href={hrefWith({ offset: undefined })}>
          First page
        </a>
      )}
      {nextOffset > 0 && (
        <a class="button quiet" href={hrefWith({ offset: String(nextOffset) })}>
          Next page
        </a>
      )}
    </>
  );
  const lease = (
    <span class="row">
      <Meter tone={left < ttl / 3 ? "amber" : "green"} share={left / ttl} />
      {duration(left)} of {duration(ttl)} left
    </span>
  );
  const presence = session.disconnected ? <Tag tone="amber">Disconnected</Tag> : session.releaseOnDisconnect && `Expires ${duration(millis(session.releaseOnDisconnect))} after a disconnect`;
  return (
    <>
      <Title name={identity(session.card, session.leaseId)} />
      <div class="split">
        <Card title="What it holds and waits for" footer={footer}>
          <Table columns={columns} rows={possessions} id={(p) => [p.resource?.kind, nameOf(p), p.waits, p.slot, p.jobId, p.instanceId].join("\n")} empty={<Empty icon="pulse" title="Nothing that you may see" />} />
        </Card>
        <Card title="Session">
          <Facts of={[["Lease ID", <code>{name}</code>], ...ownerFacts(session.card), ["Since", <When at={session.card?.since} />], ["Lease", lease], ["Presence", presence]]} />
        </Card>
      </div>
    </>
  );
}
