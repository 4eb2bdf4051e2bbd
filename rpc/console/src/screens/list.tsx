import type { JSX } from "preact";
import { inspect } from "../core/api";
import { number } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { hrefWith, limitOf, route } from "../core/route";
import { may } from "../core/state";
import { ResourceKind, ResourceOrder } from "@conclavehq/client/gen/inspect_pb";
import { sectionFor } from "../shell/sections";
import { Empty, Filter, Forbidden, Heading, Missing, ReadAt } from "../ui/parts";
import { Table } from "../ui/table";
import { listings } from "./columns";

const pageSize = 100;

/** Lists the resources of one kind. The server filters and sorts them. */
export function ListScreen({ kind }: { kind: ResourceKind }): JSX.Element | null {
  const { namespace, params } = route.value;
  const [section, listing] = [sectionFor(kind), listings[kind]];
  const orders = [
    { id: "load", label: listing?.load, order: ResourceOrder.LOAD },
    { id: "name", label: "Name", order: ResourceOrder.UNSPECIFIED },
    { id: "age", label: listing?.age, order: ResourceOrder.AGE },
  ].filter(({ label }) => label);
  const chosen = orders.find(({ id }) => id === params.order) ?? orders[0];
  const request = { namespace, kind, contains: params.q, orderBy: chosen?.order, limit: limitOf(params, pageSize) };
  const found = usePoll([request], (options) => inspect.searchResources(request, options), { keep: true });
  if (!section || !listing) return null;
  const { data } = found;
  const noun = section.title.toLowerCase();
  const [command, args, rest] = listing.example;
  const empty =
    listing.thing && !may("read", listing.thing) ? (
      <Forbidden>Your roles have no read permission for {noun} in this namespace.</Forbidden>
    ) : params.q ? (
      <Empty icon="search" title={`No ${noun} match the filter`} />
    ) : (
      <Empty icon={section.icon} title={`No ${noun} in this namespace`} command={commandLine(namespace, command, args, {}, rest)}>
        To see one here, run:
      </Empty>
    );
  return (
    <>
      <Heading title={section.title} about={listing.about} />
      <section class="card">
        <header>
          {orders.length > 1 ? (
            <nav class="switch" aria-label="Order">
              {orders.map((order) => (
                <a href={hrefWith({ order: order.id })} aria-current={order === chosen ? "true" : undefined}>
                  {order.label}
                </a>
              ))}
            </nav>
          ) : (
            <h2>By name</h2>
          )}
          <Filter label={kind === ResourceKind.MUTEX || kind === ResourceKind.ELECTION ? "Filter by name or holder" : "Filter by name"} resets={["limit"]} />
        </header>
        {data ? <Table columns={listing.columns} rows={data.resources} id={(r) => r.ref?.name ?? ""} empty={empty} /> : <Missing of={found} />}
        {data && data.total > 0n && (
          <footer>
            <span class="soft">
              {number(data.resources.length)} of {data.truncated && "more than "}
              {number(data.total)}
            </span>
            {data.total > data.resources.length &&
              (request.limit < 1000 ? (
                <a class="button quiet" href={hrefWith({ limit: String(Math.min(1000, request.limit * 3)) })}>
                  Show more
                </a>
              ) : (
                <small>Use the filter to find the others.</small>
              ))}
            <span class="end">
              <ReadAt at={data.readAt} />
            </span>
          </footer>
        )}
      </section>
    </>
  );
}
