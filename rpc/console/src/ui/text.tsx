// Everything that users wrote is rendered by these components.
import type { ComponentChild, JSX } from "preact";
import { fromBytes, hex, toBytes } from "../core/bytes";
import { clock, clockIn, now } from "../core/clock";
import { capitalize, duration, millis, size } from "../core/format";
import { formatJSON } from "../core/json";
import { commandLine, escapeChar, invisible, visible } from "../core/quote";
import { href, hrefOf, route } from "../core/route";
import type { Phrase, Sentence } from "@conclavehq/client/gen/inspect_pb";
import type { Card, Value } from "@conclavehq/client/gen/types_pb";

/** The most characters of a value that are shown. */
const maxShown = 20_000;

function marked(text: string, multiline: boolean): ComponentChild[] {
  return text.split(invisible).map((part, i) => (i % 2 === 0 || (multiline && "\n\t".includes(part)) ? part : <span class="control">{escapeChar(part)}</span>));
}

/** Shows text as it is, with invisible characters escaped, and without effect on the text around it. */
export function Text({ of, chip = false, multiline = false }: { of: string; chip?: boolean; multiline?: boolean }): JSX.Element {
  return (
    <bdi class={chip ? undefined : "plain"} title={!multiline && of.length > 24 ? visible(of) : undefined}>
      {marked(of, multiline)}
    </bdi>
  );
}

export function Link({ to, name }: { to: string; name: string }): JSX.Element {
  return (
    <a href={to}>
      <b>
        <Text of={name} />
      </b>
    </a>
  );
}

export function identity(card: Card | undefined, leaseId?: bigint): string {
  return card?.identity || (leaseId ? `session ${leaseId}` : "an unnamed session");
}

export function SessionLink({ card, leaseId }: { card: Card | undefined; leaseId: bigint }): JSX.Element {
  return leaseId ? <Link to={href("sessions", String(leaseId))} name={identity(card, leaseId)} /> : <Text of={identity(card)} />;
}

export const dash = <span class="faint">–</span>;

export function optional(text: string | undefined): JSX.Element {
  return text ? <Text of={text} /> : dash;
}

/** Returns the time since a timestamp. */
export function age(since: Card["since"]): string {
  return since ? duration(now.value - millis(since)) : "–";
}

/** Shows a time of day and its distance from now. Only a planned time can be ahead: the page's clock may lag. */
export function When({ at, planned = false }: { at: Card["since"]; planned?: boolean }): JSX.Element {
  if (!at) return dash;
  const ahead = millis(at) - now.value;
  return (
    <>
      {clock(millis(at))} <span class="faint">· {planned && ahead > 1000 ? `in ${duration(ahead)}` : `${duration(-ahead)} ago`}</span>
    </>
  );
}

function phrase({ kind, timeZone }: Phrase, first: boolean, links: boolean, namespace: string): ComponentChild {
  switch (kind.case) {
    case "text":
      return <Text of={first ? capitalize(kind.value) : kind.value} multiline />;
    case "resource":
      return links ? (
        <a href={hrefOf(kind.value, {}, namespace)}>
          <Text of={kind.value.name} chip />
        </a>
      ) : (
        <Text of={kind.value.name} chip />
      );
    case "holder":
      return <Text of={identity(kind.value)} chip={links} />;
    case "time":
      return timeZone ? clockIn(millis(kind.value), timeZone) : clock(millis(kind.value));
    case "duration":
      return duration(millis(kind.value));
    case "command":
      return <code>{commandLine(namespace, kind.value.command, kind.value.arguments, {}, kind.value.rest)}</code>;
    default:
      return null;
  }
}

/** Shows a sentence of the server. */
export function Said({ sentence, links = false, namespace = route.value.namespace }: { sentence: Sentence | undefined; links?: boolean; namespace?: string }): JSX.Element {
  return <>{sentence?.phrases.map((p, i) => phrase(p, i === 0, links, namespace))}</>;
}

/** Returns a value as a string; see fromBytes. */
export function textOf(value: Value | undefined): string {
  if (value?.kind.case === "bytes") return fromBytes(value.kind.value);
  return value?.kind.case === "text" ? value.kind.value : "";
}

function hexDump(bytes: Uint8Array): string {
  const lines = [];
  for (let at = 0; at < Math.min(bytes.length, maxShown / 10); at += 12) {
    const row = [...bytes.subarray(at, at + 12)];
    lines.push(`${row.map(hex).join(" ").padEnd(36)} ${row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("")}`);
  }
  return lines.join("\n");
}

/** Shows a body or a value: JSON indented, other text as it is, and bytes in hexadecimal. */
export function ValueBlock({ title, value }: { title: string; value: Value | undefined }): JSX.Element {
  const bytes = value?.kind.case === "bytes" ? value.kind.value : undefined;
  const text = bytes ? "" : textOf(value);
  const json = text.length <= maxShown ? formatJSON(text) : undefined;
  const cut = bytes ? bytes.length > maxShown / 10 : text.length > maxShown;
  return (
    <div class="part">
      <div class="row">
        <h3>{title}</h3>
        <small class="end">
          {bytes ? "Binary" : json ? "JSON" : "Text"} · {size((bytes ?? toBytes(text)).length)}
          {cut && " · only the beginning is shown"}
        </small>
      </div>
      {(bytes || text) && (
        <pre tabIndex={0}>
          {bytes && hexDump(bytes)}
          {json?.map((token) => <span class={token.isValue ? "blue" : undefined}>{marked(token.text, true)}</span>) ?? marked(text.slice(0, maxShown), true)}
        </pre>
      )}
    </div>
  );
}
