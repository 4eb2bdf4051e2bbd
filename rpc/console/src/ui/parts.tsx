// The building blocks of the screens.
import { Code } from "@connectrpc/connect";
import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { describe, isTemporary } from "../core/api";
import { now } from "../core/clock";
import { capitalize, duration, millis, number } from "../core/format";
import type { Polled } from "../core/poll";
import { hrefWith, replace, route } from "../core/route";
import type { Card as OwnerCard, TimeLimit } from "@conclavehq/client/gen/types_pb";
import { Icon, type IconName } from "./icon";
import { Text } from "./text";

export type Tone = "soft" | "faint" | "blue" | "green" | "amber" | "red";

/** The message at the bottom of the page. */
export const notice = signal("");
let noticeTimer = 0;

export function notify(text: string): void {
  notice.value = text;
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => {
    notice.value = "";
  }, 5000);
}

/** Copies text. Over plain HTTP there is no navigator.clipboard. */
function copy(text: string, what: string): void {
  const put = (event: ClipboardEvent): void => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", put);
  notify(document.execCommand("copy") ? `${what} copied.` : "The browser does not allow copying. Select the text instead.");
  document.removeEventListener("copy", put);
}

/** The most characters of a command that are shown. All are copied. */
const maxCommand = 600;

export function Command({ line }: { line: string }): JSX.Element {
  return (
    <>
      <Icon name="shell" class="faint" />
      <code class="command">{line.length > maxCommand ? `${line.slice(0, maxCommand)}…` : line}</code>
      <button type="button" class="copy" aria-label="Copy command" onClick={() => copy(line, "Command")}>
        <Icon name="copy" />
      </button>
    </>
  );
}

export function Tag({ tone = "soft", children }: { tone?: Tone; children: ComponentChildren }): JSX.Element {
  return <span class={`tag ${tone}`}>{children}</span>;
}

export function Badge({ tone, icon }: { tone: Tone; icon: IconName }): JSX.Element {
  return (
    <span class={`badge ${tone}`}>
      <Icon name={icon} />
    </span>
  );
}

export function Meter({ tone, share }: { tone: Tone; share: number }): JSX.Element {
  return (
    <svg class={`meter ${tone}`} aria-hidden="true">
      <rect width={`${Math.min(100, Math.max(0, 100 * share) || 0)}%`} height="4" rx="2" />
    </svg>
  );
}

/** Shows a count, faint if it is 0. */
export function Count({ of, tone }: { of: bigint | number; tone?: Tone }): JSX.Element {
  return <span class={Number(of) === 0 ? "faint" : tone}>{number(of)}</span>;
}

interface TitleProps {
  name: string;
  tags?: ComponentChildren;
  children?: ComponentChildren;
}

/** The heading of an object, with its actions as children. */
export function Title({ name, tags, children }: TitleProps): JSX.Element {
  return (
    <div class="title row">
      <div class="row heading">
        <h1>
          <Text of={name} />
        </h1>
        {tags}
      </div>
      <button type="button" class="button end" onClick={() => copy(location.href, "Link")}>
        <Icon name="copy" />
        Copy link
      </button>
      {children}
    </div>
  );
}

/** The heading of a section. */
export function Heading({ title, about, children }: { title: string; about: ComponentChildren; children?: ComponentChildren }): JSX.Element {
  return (
    <div class="title row">
      <div>
        <h1>{title}</h1>
        <p>{about}</p>
      </div>
      {children}
    </div>
  );
}

interface CardProps {
  title: ComponentChildren;
  count?: bigint | number;
  /** The rest of the header. */
  aside?: ComponentChildren;
  footer?: ComponentChildren;
  children?: ComponentChildren;
}

export function Card({ title, count, aside, footer, children }: CardProps): JSX.Element {
  return (
    <section class="card">
      <header>
        <h2>{title}</h2>
        {count !== undefined && <small>{number(count)}</small>}
        {aside}
      </header>
      {children}
      {footer && <footer>{footer}</footer>}
    </section>
  );
}

export function More({ to, children }: { to: string; children: ComponentChildren }): JSX.Element {
  return (
    <a class="more end" href={to}>
      {children}
      <Icon name="right" />
    </a>
  );
}

export type Fact = [label: string, value: ComponentChildren];

/** Lists labeled values, without the empty ones. */
export function Facts({ of }: { of: Fact[] }): JSX.Element {
  return (
    <div class="part">
      <dl>
        {of.map(
          ([label, value]) =>
            Boolean(value) && (
              <>
                <dt>{label}</dt>
                <dd>{value}</dd>
              </>
            ),
        )}
      </dl>
    </div>
  );
}

/** Shows labels, metadata or headers. */
export function pairs(map: Record<string, string> | undefined): JSX.Element | undefined {
  const entries = Object.entries(map ?? {}).sort();
  if (!entries.length) return undefined;
  return (
    <span class="pairs">
      {entries.map(([name, value]) => (
        <Tag>
          <Text of={`${name}=${value}`} />
        </Tag>
      ))}
    </span>
  );
}

/** Returns the fact about the time limit of a hold or a term. */
export function limitFact(of: TimeLimit | undefined): Fact {
  return ["Time limit", of && `${duration(millis(of.remaining))} of ${duration(millis(of.limit))} left unless extended`];
}

/** Returns the facts about the process of a card. */
export function ownerFacts(card: OwnerCard | undefined): Fact[] {
  const process = card?.host && (
    <>
      <Text of={card.host} /> {card.pid > 0n && <span class="faint">· pid {String(card.pid)}</span>}
    </>
  );
  return [
    ["Purpose", card?.purpose && <Text of={card.purpose} />],
    ["Process", process],
    ["Labels", pairs(card?.labels)],
  ];
}

interface EmptyProps {
  icon: IconName;
  tone?: Tone;
  title: string;
  command?: string;
  children?: ComponentChildren;
}

export function Empty({ icon, tone = "faint", title, command, children }: EmptyProps): JSX.Element {
  return (
    <div class="empty">
      <Badge tone={tone} icon={icon} />
      <b>{title}</b>
      {children && <p class="soft">{children}</p>}
      {command && (
        <div class="row snippet">
          <Command line={command} />
        </div>
      )}
    </div>
  );
}

export function Forbidden({ children }: { children: ComponentChildren }): JSX.Element {
  return (
    <Empty icon="lock" title="You do not have permission to see this">
      {children} An administrator can grant it with <code>conclave role grant</code>.
    </Empty>
  );
}

/** Shows why there is no data yet. */
export function Missing({ of: { error } }: { of: Polled<unknown> }): JSX.Element {
  if (!error) return <div class="empty loading" aria-busy="true" />;
  const message = <Text of={`${capitalize(describe(error))}.`} multiline />;
  if (error.code === Code.PermissionDenied) return <Forbidden>{message}</Forbidden>;
  return (
    <Empty icon={error.code === Code.NotFound ? "search" : "alert"} title={error.code === Code.NotFound ? "Not found" : "This could not be loaded"}>
      {message} {isTemporary(error) && "The page keeps trying."}
    </Empty>
  );
}

/** A page for an object that has no data. */
export function MissingPage({ name, of }: { name: string; of: Polled<unknown> }): JSX.Element {
  return (
    <>
      <Title name={name} />
      <div class="card">
        <Missing of={of} />
      </div>
    </>
  );
}

/** Says how old a shared result is, if that is more than a few seconds. */
export function ReadAt({ at }: { at: OwnerCard["since"] }): JSX.Element | null {
  const age = now.value - millis(at);
  return at && age > 3000 ? <small title="Large results are refreshed less often, to keep the load on the node low.">as of {duration(age)} ago</small> : null;
}

/** A search box for the parameter q. It resets the other parameters in resets. */
export function Filter({ label, resets = [] }: { label: string; resets?: string[] }): JSX.Element {
  const applied = route.value.params.q ?? "";
  const [typed, setTyped] = useState(applied);
  const timer = useRef(0);
  useEffect(() => {
    if (!timer.current) setTyped(applied);
  }, [applied]);
  useEffect(() => () => clearTimeout(timer.current), []);
  const type = (text: string): void => {
    setTyped(text);
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      timer.current = 0;
      replace(hrefWith({ ...Object.fromEntries(resets.map((name) => [name, undefined])), q: text || undefined }));
    }, 200);
  };
  return (
    <label class="button search end">
      <Icon name="search" />
      <input type="search" placeholder={label} aria-label={label} value={typed} onInput={(event) => type(event.currentTarget.value)} />
    </label>
  );
}
