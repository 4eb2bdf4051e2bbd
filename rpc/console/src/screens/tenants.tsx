import type { JSX } from "preact";
import { namespaces } from "../core/api";
import { number, size } from "../core/format";
import { usePoll } from "../core/poll";
import { href } from "../core/route";
import type { Namespace } from "@conclavehq/client/gen/namespace_pb";
import { Card, Command, Empty, Heading, Meter, Missing } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { dash, Link } from "../ui/text";

/** The most namespaces that are listed. */
const maxRows = 1000;

/** Returns the used share of the size quota; -1 if there is none, or the size is unknown. */
function share({ usedBytes, maxBytes }: Namespace): number {
  return usedBytes === undefined || !maxBytes ? -1 : Number(usedBytes) / Number(maxBytes);
}

function Usage({ of }: { of: Namespace }): JSX.Element {
  const used = share(of);
  if (used < 0) return dash;
  return (
    <>
      <Meter tone={used >= 1 ? "red" : used >= 0.8 ? "amber" : "blue"} share={used} />
      <b>{Math.floor(100 * used)}%</b>
    </>
  );
}

const columns: Column<Namespace>[] = [
  { title: "Namespace", class: "text main", cell: (n) => <Link to={href("", "", {}, n.name)} name={n.name} /> },
  { title: "Shard", class: "soft wide", cell: (n) => `${n.shardId}${n.ownShard ? " (own)" : ""}` },
  { title: "Size", class: "number", cell: (n) => (n.usedBytes === undefined ? dash : size(n.usedBytes)) },
  { title: "Size quota", class: "number soft wide", cell: (n) => (n.maxBytes ? size(n.maxBytes) : dash) },
  { title: "Used", cell: (n) => <Usage of={n} /> },
  { title: "Write quota", class: "number soft wide", cell: (n) => (n.maxWrites ? `${number(n.maxWrites)}/s` : dash) },
];

export function TenantsScreen(): JSX.Element {
  const polled = usePoll([], (options) => namespaces.listNamespaces({ usage: true }, options), { everyMs: 5000 });
  const rows = polled.data && [...polled.data.namespaces].sort((a, b) => share(b) - share(a) || a.name.localeCompare(b.name));
  return (
    <>
      <Heading title="Tenants" about="Namespaces and their quotas, the fullest first. Sizes are estimates, and need the permission to read metrics." />
      <Card title="Namespaces" count={rows?.length} aside={rows && rows.length > maxRows && <small class="end">Only the first {maxRows} are shown.</small>} footer={<Command line="conclave namespace list" />}>
        {rows ? <Table columns={columns} rows={rows.slice(0, maxRows)} id={(n) => n.name} empty={<Empty icon="folder" title="No namespaces" />} /> : <Missing of={polled} />}
      </Card>
    </>
  );
}
