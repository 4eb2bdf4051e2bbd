import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { inspect } from "../core/api";
import { toBytes } from "../core/bytes";
import { size } from "../core/format";
import { type Polled, usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, hrefWith, idOf, route } from "../core/route";
import type { GetKeyHistoryResponse, KeyVersion } from "@conclavehq/client/gen/inspect_pb";
import type { KeyValue } from "@conclavehq/client/gen/kv_pb";
import { ActionButton } from "../ui/action";
import { Diff } from "../ui/diff";
import { Card, Command, Empty, Facts, Missing, MissingPage, Tag, Title } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { Link, Text, textOf, ValueBlock } from "../ui/text";
import { type Base, Editor, uneditable } from "./keyedit";
import { Folders } from "./keys";

function revisionOf(version: KeyVersion | undefined): bigint {
  return version?.kv?.modRevision ?? 0n;
}

/** Polls the changes before a revision, or the latest ones if that is 0, with the beginning of each value. */
function useHistory(beforeRevision: bigint | undefined): Polled<GetKeyHistoryResponse> {
  const { namespace, name } = route.value;
  const request = { namespace, keyBytes: toBytes(name), beforeRevision, limit: 20, valueLimit: 60 };
  return usePoll([namespace, name, beforeRevision], beforeRevision === undefined ? undefined : (options) => inspect.getKeyHistory(request, options), { everyMs: 2000 });
}

/** Loads the whole version at a revision and the one before it, which never change. */
function useVersions(revision: bigint): Polled<GetKeyHistoryResponse> {
  const { namespace, name } = route.value;
  const request = { namespace, keyBytes: toBytes(name), beforeRevision: revision + 1n, limit: 2, valueLimit: 16 << 20 };
  return usePoll([namespace, name, revision], revision ? (options) => inspect.getKeyHistory(request, options) : undefined, { everyMs: 0, keep: true });
}

function Version({ of, newest }: { of: Polled<GetKeyHistoryResponse>; newest: bigint }): JSX.Element {
  const { namespace, name } = route.value;
  const [version, previous] = of.data?.versions ?? [];
  const kv = version?.kv;
  if (!kv) return <div class="card">{of.data ? <Empty icon="key" title="This revision is compacted" /> : <Missing of={of} />}</div>;
  const isCurrent = kv.modRevision === newest;
  const diffable = previous && !previous.deleted && ![kv, previous.kv].some((v) => v?.value?.kind.case === "bytes");
  const command = !version.deleted && <Command line={commandLine(namespace, "get", [name], { rev: isCurrent ? undefined : kv.modRevision })} />;
  return (
    <Card title={`Revision ${kv.modRevision}`} aside={isCurrent ? <Tag>Current</Tag> : <a class="more end" href={hrefWith({ rev: undefined })}>Show the current one</a>} footer={command}>
      {version.deleted ? (
        <Empty icon="key" title="The key was deleted at this revision">
          Its earlier values are in the history.
        </Empty>
      ) : (
        <>
          <ValueBlock title="Value" value={kv.value} />
          <Facts
            of={[
              ["Version", String(kv.version)],
              ["Created", `at revision ${kv.createRevision}`],
              ["Lease", kv.leaseId !== 0n && <Link to={href("sessions", String(kv.leaseId))} name={String(kv.leaseId)} />],
            ]}
          />
          {diffable && (
            <div class="part">
              <h3>Changes since revision {String(revisionOf(previous))}</h3>
              <Diff from={textOf(previous.kv?.value)} to={textOf(kv.value)} />
            </div>
          )}
        </>
      )}
    </Card>
  );
}

const columns: Column<KeyVersion>[] = [
  { title: "Revision", cell: (v) => <Link to={hrefWith({ rev: String(revisionOf(v)) })} name={String(revisionOf(v))} /> },
  { title: "Value", class: "text main soft", cell: (v) => (v.deleted ? <Tag tone="red">Deleted</Tag> : <code><Text of={textOf(v.kv?.value)} /></code>) },
  { title: "Size", class: "number soft", cell: (v) => !v.deleted && size(v.valueSize) },
];

export function KeyScreen(): JSX.Element {
  const { name, params } = route.value;
  const latest = useHistory(0n);
  const older = useHistory(idOf(params.before) || undefined);
  const newest = latest.data?.versions[0];
  const revision = idOf(params.rev) || revisionOf(newest);
  const shown = useVersions(revision);
  const [editing, setEditing] = useState<KeyValue>();
  // The editor needs the newest version, whichever the URL has.
  const rival = useVersions(editing ? revisionOf(newest) : 0n).data?.versions[0];
  const target: Base | undefined = latest.data && (!newest || newest.deleted) ? { modRevision: 0n } : revisionOf(rival) === revisionOf(newest) ? rival?.kv : undefined;
  if (!latest.data && !editing) return <MissingPage name={name} of={latest} />;
  const history = (params.before ? older : latest).data;
  const loaded = shown.data?.versions[0];
  const current = revisionOf(loaded) === revisionOf(newest) && !loaded?.deleted ? loaded?.kv : undefined;
  const compacted = history?.compactedRevision ? `The history before revision ${history.compactedRevision} is compacted.` : "";
  const footer = (history?.more || params.before || compacted) && (
    <>
      {params.before && (
        <a class="button quiet" href={hrefWith({ before: undefined })}>
          Newest
        </a>
      )}
      {history?.more ? (
        <a class="button quiet" href={hrefWith({ before: String(revisionOf(history.versions.at(-1))) })}>
          Older
        </a>
      ) : (
        <small>{compacted}</small>
      )}
    </>
  );
  return (
    <>
      <Title name={name} tags={newest?.deleted && <Tag tone="red">Deleted</Tag>}>
        {current && !editing && (
          <ActionButton needs={["write", "key", name]} unless={uneditable(name, current)} onClick={() => setEditing(current)}>
            Edit
          </ActionButton>
        )}
      </Title>
      <Folders of={name} />
      {newest || editing ? (
        <div class="split">
          <div class="stack">
            {editing && <Editor initial={editing} current={target} onClose={() => setEditing(undefined)} />}
            {(!editing || (params.rev && revision !== editing.modRevision)) && <Version of={shown} newest={revisionOf(newest)} />}
          </div>
          <Card title="History" footer={footer}>
            <Table columns={columns} rows={history?.versions ?? []} id={(v) => String(revisionOf(v))} chosen={(v) => revisionOf(v) === revision} />
          </Card>
        </div>
      ) : (
        <div class="card">
          <Empty icon="key" title="This key does not exist">
            {compacted || "It has no history either."}
          </Empty>
        </div>
      )}
    </>
  );
}
