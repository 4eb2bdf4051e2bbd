import type { JSX } from "preact";
import { inspect } from "../core/api";
import { fromBytes, toBytes } from "../core/bytes";
import { size } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, hrefWith, route } from "../core/route";
import { may } from "../core/state";
import type { KeyVersion } from "@conclavehq/client/gen/inspect_pb";
import { Icon } from "../ui/icon";
import { Empty, Filter, Forbidden, Heading, Missing, ReadAt } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { Link, Text, textOf } from "../ui/text";

/** Links to each folder of a key or a prefix. */
export function Folders({ of }: { of: string }): JSX.Element {
  const parts = of.match(/[^/]*\//g) ?? [];
  return (
    <nav class="folders" aria-label="Folders">
      <a href={href("keys")}>All keys</a>
      {parts.map((part, i) => (
        <>
          <Icon name="right" class="faint" />
          <a href={href("keys", "", { prefix: parts.slice(0, i + 1).join("") })}>
            <Text of={part} />
          </a>
        </>
      ))}
    </nav>
  );
}

interface Entry {
  name: string;
  /** Absent for a folder. */
  version?: KeyVersion;
}

function columnsOf(prefix: string): Column<Entry>[] {
  return [
    {
      title: "Name",
      class: "text main",
      cell: ({ name, version }) => (
        <>
          <Icon name={version ? "key" : "folder"} class="faint" />
          <Link to={version ? href("keys", name) : href("keys", "", { prefix: name })} name={name.slice(prefix.length) || name} />
        </>
      ),
    },
    { title: "Value", class: "text main soft wide", cell: ({ version }) => version && <code><Text of={textOf(version.kv?.value)} /></code> },
    { title: "Size", class: "number soft", cell: ({ version }) => version && size(version.valueSize) },
    { title: "Revision", class: "number soft wide", cell: ({ version }) => version && String(version.kv?.modRevision) },
  ];
}

/** Browses the keys by folder, or searches those below one. */
export function KeysScreen(): JSX.Element {
  const { namespace, params } = route.value;
  const { prefix = "", q, from = "" } = params;
  const request = { namespace, prefixBytes: toBytes(prefix), delimiter: q ? "" : "/", contains: q, from: toBytes(from), valueLimit: 120 };
  const listed = usePoll([namespace, prefix, q, from], async (options) => ({ prefix, page: await inspect.listKeys(request, options) }), { keep: true, everyMs: 2000 });
  const page = listed.data?.page;
  const entries: Entry[] = [
    ...(page?.folders ?? []).map((folder) => ({ name: textOf(folder) })),
    ...(page?.keys ?? []).map((version) => ({ name: version.kv?.key || fromBytes(version.kv?.keyBytes ?? new Uint8Array()), version })),
  ];
  const more = page && page.next.length > 0;
  const empty = !may("read", "key") ? (
    <Forbidden>Your roles have no read permission for keys in this namespace.</Forbidden>
  ) : q ? (
    <Empty icon="search" title={more ? "No match so far" : "No key matches"}>
      A deleted key keeps its history until that is compacted: <Link to={href("keys", prefix + q)} name={prefix + q} />
    </Empty>
  ) : (
    <Empty icon="key" title="No keys here" command={commandLine(namespace, "put", [`${prefix}greeting`, "hello"])}>
      To add one, run:
    </Empty>
  );
  return (
    <>
      <Heading title="Keys" about="Versioned keys and values, with a folder for each slash." />
      <section class="card">
        <header>
          <Folders of={prefix} />
          <ReadAt at={page?.readAt} />
          <Filter label="Search below this folder" resets={["from"]} />
        </header>
        {listed.data ? <Table columns={columnsOf(listed.data.prefix)} rows={entries} id={({ name, version }) => `${!version} ${name}`} empty={empty} /> : <Missing of={listed} />}
        {(more || from) && (
          <footer>
            {from && (
              <a class="button quiet" href={hrefWith({ from: undefined })}>
                First page
              </a>
            )}
            {more && (
              <a class="button quiet" href={hrefWith({ from: fromBytes(page.next) })}>
                {entries.length < 100 && q ? "Search further" : "Next page"}
              </a>
            )}
          </footer>
        )}
      </section>
    </>
  );
}
