// The history of a lock, an election, a service or a partition group: a chart and a table of one period.
import type { JSX } from "preact";
import { inspect } from "../core/api";
import { clock, now, utc } from "../core/clock";
import { capitalize, duration, millis, plural } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { hrefWith, idOf, replace, route } from "../core/route";
import { type GetHistoryResponse, type HistoryRecord, HistoryRecord_Type, type Period, type ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { Card, Command, Empty, Missing, type Tone } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { dash, identity, Text } from "../ui/text";

const spans = new Map([
  ["1m", 60_000],
  ["15m", 900_000],
  ["1h", 3_600_000],
  ["24h", 86_400_000],
  ["7d", 604_800_000],
]);
const pageSize = 200;
/** Further holders share the last row of the chart. */
const maxRows = 8;

type Span = [from: number, to: number];

const timestamp = (ms: number): { seconds: bigint; nanos: number } => ({ seconds: BigInt(Math.floor(ms / 1000)), nanos: Math.floor(ms % 1000) * 1e6 });
const spanOfPeriod = (period: Period): Span => [millis(period.since), millis(period.until)];

function spanOf({ type, time, holder }: HistoryRecord): Span {
  const began = millis(type === HistoryRecord_Type.STATUS ? time : holder?.since);
  return [began, type === HistoryRecord_Type.CURRENT ? Math.max(began, now.value) : millis(time)];
}

/** Returns when a record ended, or 0 if that is not on record. A status lasts until the next status or the end of its instance. */
function endOf(record: HistoryRecord, all: HistoryRecord[]): number {
  if (record.type !== HistoryRecord_Type.STATUS) return record.type === HistoryRecord_Type.CURRENT ? 0 : millis(record.time);
  const newer = all.slice(0, Math.max(0, all.indexOf(record)));
  return millis(newer.findLast(({ type, instanceId }) => type !== HistoryRecord_Type.CURRENT && instanceId === record.instanceId)?.time);
}

const barOf = (record: HistoryRecord, all: HistoryRecord[]): Span => [spanOf(record)[0], endOf(record, all) || now.value];

function toneOf({ type, lost, totals, cause }: HistoryRecord): Tone {
  if (lost || totals?.lost) return "red";
  if (type === HistoryRecord_Type.STATUS) return cause === "serving" ? "green" : "amber";
  return type === HistoryRecord_Type.CURRENT ? "green" : type === HistoryRecord_Type.SUMMARY ? "faint" : "blue";
}

function holderOf({ holder, leaseId, totals }: HistoryRecord): string {
  return `${identity(holder, leaseId)}${totals?.severalHolders ? " and others" : ""}`;
}

function partOf({ instanceId, partitions, slot }: HistoryRecord): string {
  return instanceId || partitions.map(({ first, last }) => (last > first ? `${first}-${last}` : first)).join(", ") || (slot === undefined ? "" : `slot ${slot}`);
}

function causeOf({ type, cause, reason, user, actor, totals }: HistoryRecord): string {
  if (type === HistoryRecord_Type.CURRENT) return "Has not ended";
  if (totals) return `Summary of ${plural(totals.count, "record")}, ${totals.lost} lost`;
  const by = user || actor ? ` by ${user || actor}` : "";
  return `${type === HistoryRecord_Type.STATUS ? `Became ${cause}` : capitalize(cause)}${by}${reason && `: ${reason}`}`;
}

/** Returns the parts of a period about which a response says nothing, each with the reason. */
function unknownParts({ coverage, records, nextPageToken }: GetHistoryResponse, [from, to]: Span): [Span, string][] {
  const parts: [Span, string][] = (coverage?.gaps ?? []).map((gap) => [spanOfPeriod(gap), "Records may be missing"]);
  parts.push(...(coverage?.summarized ?? []).map((period): [Span, string] => [spanOfPeriod(period), "Records of busy or ever new names may be missing"]));
  const begins = coverage?.period ? millis(coverage.period.since) : to;
  if (begins > from + 1000) parts.unshift([[from, begins], "Not recorded"]);
  if (nextPageToken) parts.push([[from, millis(records.at(-1)?.time)], "Too many records to show"]);
  return parts.filter(([[since, until]]) => until >= from && since <= to);
}

function Chart({ records, unknown, shown: [from, to], at }: { records: HistoryRecord[]; unknown: [Span, string][]; shown: Span; at: number }): JSX.Element {
  const rowOf = (record: HistoryRecord): string => record.instanceId || holderOf(record);
  const rows = [...new Set(records.map(rowOf))].map((name): [string, HistoryRecord[]] => [name, records.filter((record) => rowOf(record) === name)]);
  if (rows.length > maxRows) rows.push([`${rows.length - maxRows + 1} others`, rows.splice(maxRows - 1).flatMap(([, some]) => some)]);
  const share = (ms: number): number => Math.min(100, Math.max(0, (100 * (ms - from)) / (to - from)));
  const place = ([since, until]: Span, least: number): { x: string; width: string } => ({
    x: `${Math.min(share(since), 100 - least)}%`,
    width: `${Math.max(least, share(until) - share(since))}%`,
  });
  return (
    <div class="part timeline" aria-hidden="true">
      {(rows.length ? rows : [["Nobody", records] as const]).map(([name, some]) => (
        <>
          <span class="cut soft">
            <Text of={name} />
          </span>
          <svg aria-hidden="true">
            {unknown.map(([span]) => (
              <rect class="unknown" {...place(span, 0.3)} height="100%" />
            ))}
            {some.toSorted((a, b) => a.type - b.type).map((record) => (
              <rect class={record.lost ? "blue" : toneOf(record)} {...place(barOf(record, some), 0.3)} y="4" height="12" rx="2">
                <title>{`${clock(spanOf(record)[0])}: ${causeOf(record)}`}</title>
              </rect>
            ))}
            {some.filter(({ lost }) => lost).map(({ time }) => (
              <rect class="red" {...place([millis(time), millis(time)], 0.5)} height="100%" rx="1" />
            ))}
            {at > 0 && <rect class="soft" x={`${share(at)}%`} width="1" height="100%" />}
          </svg>
        </>
      ))}
      <span />
      <div class="axis">
        <span>{clock(from)}</span>
        <span>{clock(to)}</span>
      </div>
    </div>
  );
}

function columns(all: HistoryRecord[]): Column<HistoryRecord>[] {
  const ended = (record: HistoryRecord): JSX.Element => {
    const [began, end] = [spanOf(record)[0], endOf(record, all)];
    return end ? <>{clock(end)} <small>after {duration(end - began)}</small></> : <small>since {clock(began)}</small>;
  };
  const details = ({ holder, holderUser, address }: HistoryRecord): string =>
    [address, holder?.host, holder?.pid && `PID ${holder.pid}`, holder?.purpose, holderUser && `user ${holderUser}`].filter(Boolean).join(" · ");
  const part: Column<HistoryRecord> = { title: "Part", class: "wrap", cell: (r) => <Text of={partOf(r)} /> };
  return [
    { title: "Began", class: "soft wide", cell: (r) => clock(spanOf(r)[0]) },
    { title: "Ended", class: "wrap soft", cell: ended },
    ...(all.some(partOf) ? [part] : []),
    { title: "Holder", class: "wrap", cell: (r) => <><Text of={holderOf(r)} /> <small class="wide"><Text of={details(r)} /></small></> },
    { title: "Token", class: "number soft wide", cell: (r) => (r.token ? String(r.token) : dash) },
    { title: "Waited", class: "number soft wide", cell: (r) => (millis(r.waited ?? r.totals?.waited) ? duration(millis(r.waited ?? r.totals?.waited)) : dash) },
    { title: "Cause", class: "wrap", cell: (r) => <><i class={`dot ${toneOf(r)}`} /> <Text of={causeOf(r)} /></> },
  ];
}

/** A field for a time in the zone that the page shows. It puts that time into the middle of the period. */
function GoTo({ at }: { at: number }): JSX.Element {
  const offset = utc.value ? 0 : new Date(at || now.value).getTimezoneOffset() * 60_000;
  const go = (text: string): void => {
    const ms = Date.parse(utc.value ? `${text}Z` : text);
    if (ms > 0 || !text) replace(hrefWith({ at: text ? String(ms) : undefined, until: undefined }));
  };
  return <input class="button" type="datetime-local" step="1" aria-label="Go to a time" value={at ? new Date(at - offset).toISOString().slice(0, 19) : undefined} onChange={(event) => go(event.currentTarget.value)} />;
}

/** The history of the page's resource. The parameters span, and at or until, choose the period. By default it ends now. */
export function Timeline({ kind }: { kind: ResourceKind }): JSX.Element {
  const { namespace, name, params } = route.value;
  const chosen = spans.has(params.span ?? "") ? (params.span ?? "") : "1h";
  const span = spans.get(chosen) ?? 0;
  const timeOf = (text: string | undefined): number => (idOf(text) > span && idOf(text) < 2n ** 42n ? Number(text) : 0);
  const at = timeOf(params.at);
  const end = timeOf(params.until) || (at && at + span / 2);
  const period = (): Span => [(end || now.value) - span, end || now.value];
  const polled = usePoll(
    [namespace, name, span, end],
    (options) => inspect.getHistory({ namespace, kind, name, since: timestamp(period()[0]), until: end ? timestamp(end) : undefined, limit: pageSize }, options),
    { everyMs: end ? 10_000 : 2000 },
  );
  const [shown, data] = [period(), polled.data];
  const unknown = data ? unknownParts(data, shown) : [];
  const moved = (until: number): string => hrefWith({ at: undefined, until: until < now.value ? String(Math.floor(until)) : undefined });
  const earlier = data?.nextPageToken ? Math.min(shown[1], millis(data.records.at(-1)?.time)) - 1 : shown[0];
  const aside = (
    <>
      <nav class="switch end" aria-label="Period">
        {[...spans.keys()].map((id) => (
          <a href={hrefWith({ span: id })} aria-current={id === chosen ? "true" : undefined}>
            {id}
          </a>
        ))}
      </nav>
      <nav class="switch" aria-label="Move the period">
        <a href={moved(earlier)}>Earlier</a>
        {end > 0 && <a href={moved(end + span)}>Later</a>}
        {end > 0 && <a href={moved(Number.POSITIVE_INFINITY)}>Now</a>}
      </nav>
      <GoTo at={at} />
    </>
  );
  const flags = end ? { since: new Date(shown[0]).toISOString(), until: new Date(end).toISOString() } : { since: chosen };
  const holdsAt = (record: HistoryRecord): boolean => spanOf(record)[0] < at + 1000 && at <= spanOf(record)[1];
  return (
    <Card title="History" aside={aside} footer={<Command line={commandLine(namespace, "history", [name], flags)} />}>
      {!data ? (
        <Missing of={polled} />
      ) : (
        <>
          <Chart records={data.records} unknown={unknown} shown={shown} at={at} />
          {unknown.length > 0 && (
            <ul class="part">
              {unknown.map(([[since, until], why]) => (
                <li class="soft">
                  {why}: {clock(since)} to {clock(until)}
                </li>
              ))}
            </ul>
          )}
          <div class="records">
            <Table
              columns={columns(data.records)}
              rows={data.records}
              id={(r) => `${r.type === HistoryRecord_Type.STATUS && r.cause} ${spanOf(r)[0]} ${r.token} ${partOf(r)}`}
              chosen={holdsAt}
              empty={<Empty icon="search" title="Nothing is on record in this period" />}
            />
          </div>
        </>
      )}
    </Card>
  );
}
