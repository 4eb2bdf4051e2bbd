import type { JSX } from "preact";
import { registry } from "../core/api";
import { capitalize, number } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { hrefWith, route } from "../core/route";
import { ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { type Instance, InstanceStatus } from "@conclavehq/client/gen/registry_pb";
import { type Action, ActionButton } from "../ui/action";
import { Card, Empty, Facts, MissingPage, ownerFacts, pairs, Tag, Title, type Tone } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { Link, optional, SessionLink, Text, When } from "../ui/text";
import { Timeline } from "./timeline";

const tones: Partial<Record<InstanceStatus, Tone>> = { [InstanceStatus.WARNING]: "amber", [InstanceStatus.DRAINING]: "amber", [InstanceStatus.DOWN]: "red" };

function Status({ of }: { of: Instance }): JSX.Element {
  return <Tag tone={tones[of.status]}>{capitalize(InstanceStatus[of.status]?.toLowerCase() ?? "unknown")}</Tag>;
}

function drainOrServe({ service, id, createRevision, status: current }: Instance, last: boolean): Action {
  const { namespace } = route.value;
  const drain = current !== InstanceStatus.DRAINING;
  const status = drain ? InstanceStatus.DRAINING : InstanceStatus.SERVING;
  return {
    title: <>{drain ? "Drain" : "Undrain"} <Text of={id} chip /></>,
    body: `${last ? "This is the only serving instance of its service. " : ""}${drain ? "Clients finish their requests to it and start no new ones, until an administrator changes its status." : "Clients send requests to it again."} If it has registered again since revision ${createRevision}, nothing changes.`,
    confirm: drain ? "Drain instance" : "Undrain instance",
    command: () => (drain ? commandLine(namespace, "service drain", [service, id]) : commandLine(namespace, "service update", [service, id], { status: "serving" })),
    run: async (steps) => {
      await steps.run((requestId) => registry.updateInstance({ namespace, requestId, service, id, status, createRevision }));
      return `The instance is ${drain ? "draining" : "serving"}.`;
    },
  };
}

const columns = (oneServes: boolean): Column<Instance>[] => [
  { title: "Instance", class: "text main", cell: (i) => <Link to={hrefWith({ instance: i.id })} name={i.id} /> },
  { title: "Status", cell: (i) => <Status of={i} /> },
  { title: "Address", class: "text soft wide", cell: (i) => optional(i.address) },
  { title: "Zone", class: "text soft wide", cell: (i) => optional(i.zone) },
  { title: "Weight", class: "number soft wide", cell: (i) => i.weight },
  {
    title: "Action",
    class: "number",
    cell: (i) => (
      <ActionButton needs={["admin", "service", i.service]} action={() => drainOrServe(i, oneServes && i.status === InstanceStatus.SERVING)}>
        {i.status === InstanceStatus.DRAINING ? "Undrain…" : "Drain…"}
      </ActionButton>
    ),
  },
];

export function ServiceScreen(): JSX.Element {
  const { namespace, name: service, params } = route.value;
  const request = { namespace, service, afterService: params.after && service, afterId: params.after, limit: 200 };
  const polled = usePoll([request], (options) => registry.listInstances(request, options));
  if (!polled.data) return <MissingPage name={service} of={polled} />;
  const { instances, more } = polled.data;
  const serving = instances.filter((i) => i.status === InstanceStatus.SERVING).length;
  const chosen = instances.find((i) => i.id === params.instance);
  const paged = more || params.after !== undefined;
  const footer = paged && (
    <>
      {params.after !== undefined && (
        <a class="button quiet" href={hrefWith({ after: undefined })}>
          First page
        </a>
      )}
      {more && (
        <a class="button quiet" href={hrefWith({ after: instances.at(-1)?.id })}>
          Next page
        </a>
      )}
    </>
  );
  const empty = (
    <Empty icon="service" title="This service has no instance" command={commandLine(namespace, "service register", [service], {}, "ADDRESS")}>
      An instance is removed when its session ends. To register one, run:
    </Empty>
  );
  return (
    <>
      <Title name={service} tags={!paged && <Tag tone={serving ? "green" : "red"}>{number(serving)} of {number(instances.length)} serving</Tag>} />
      <div class={chosen ? "split" : "stack"}>
        <Card title="Instances" footer={footer}>
          <Table columns={columns(!paged && serving === 1)} rows={instances} id={(i) => i.id} chosen={(i) => i.id === params.instance} empty={empty} />
        </Card>
        {chosen && (
          <Card title="Instance" aside={<Status of={chosen} />}>
            <Facts
              of={[
                ["ID", <Text of={chosen.id} />],
                ["Address", <Text of={chosen.address} />],
                ["Health check", chosen.checkError && <Text of={chosen.checkError} multiline />],
                ["Zone", chosen.zone && <Text of={chosen.zone} />],
                ["Metadata", pairs(chosen.metadata)],
                ["Registered", <When at={chosen.card?.since} />],
                ["Session", <SessionLink card={chosen.card} leaseId={chosen.leaseId} />],
                ...ownerFacts(chosen.card),
              ]}
            />
          </Card>
        )}
      </div>
      <Timeline kind={ResourceKind.SERVICE} />
    </>
  );
}
