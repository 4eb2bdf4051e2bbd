// The wait-for graph. A box is a lock with its holder, and a column is one step of waiting.
import type { JSX } from "preact";
import { millis, plural } from "../core/format";
import { visible } from "../core/quote";
import { href } from "../core/route";
import type { LockNode, WaitGraph } from "@conclavehq/client/gen/inspect_pb";
import { Icon } from "../ui/icon";
import { age, Text } from "../ui/text";
import { holderOf } from "./columns";

// The sizes of states.css.
const lockHeight = 98;
const shortHeight = 62;
const gap = 16;

/** The most locks in a column. */
const maxRows = 3;

export function nameOf(lock: LockNode | undefined): string {
  return lock?.mutex?.name ?? "";
}

function find(graph: WaitGraph, names: string[]): LockNode[] {
  return graph.locks.filter((lock) => names.includes(nameOf(lock)));
}

function targets(graph: WaitGraph, from: LockNode): LockNode[] {
  return find(graph, graph.waits.filter((wait) => wait.holds === nameOf(from)).map((wait) => wait.waitsFor));
}

/**
 * Returns the locks from the first one to what blocks it: around a cycle if there is one, or else to the
 * root blocker that has been held longest.
 */
export function pathOf(graph: WaitGraph): LockNode[] {
  const since = (lock: LockNode): number => millis(lock.mutex?.hold?.card?.since);
  const goals = graph.cycle.length ? graph.cycle : find(graph, graph.rootBlockers).sort((a, b) => since(a) - since(b)).slice(0, 1).map(nameOf);
  const paths = graph.locks.slice(0, 1).map((lock) => [lock]);
  const seen = new Set(paths.flat());
  for (const path of paths) {
    const last = path.at(-1) as LockNode;
    const at = goals.indexOf(nameOf(last));
    if (at >= 0) return [...path, ...[...goals.slice(at + 1), ...goals.slice(0, at)].flatMap((name) => find(graph, [name]))];
    for (const next of targets(graph, last)) if (!seen.has(next) && seen.add(next)) paths.push([...path, next]);
  }
  return paths[0] ?? [];
}

interface Box {
  height: number;
  /** The row of the next column that it waits for. */
  to?: number;
  element: JSX.Element;
}

interface Layer {
  boxes: Box[];
  /** The label of the arrow from it. */
  label?: string;
  narrow?: boolean;
}

function lockBox(lock: LockNode, role: "here" | "root" | "cyclic" | "", to?: number): Box {
  const { mutex } = lock;
  const element = (
    <a class={`box ${role}`} href={href("locks", mutex?.name)} title={visible(nameOf(lock))}>
      <div class="row">
        <Icon name="lock" class="faint" />
        <b>
          <Text of={nameOf(lock)} />
        </b>
        {role === "here" && <small class="role blue">This lock</small>}
        {role === "root" && <small class="role amber">Root blocker</small>}
      </div>
      <div>
        <p class="cut">{holderOf(mutex)}</p>
        <small>
          <Text of={[mutex?.hold && `Held ${age(mutex.hold.card?.since)}`, mutex?.hold?.card?.purpose].filter(Boolean).join(" · ")} />
        </small>
      </div>
    </a>
  );
  return { height: lockHeight, to, element };
}

function shortBox(title: string, note: string, to?: number): Box {
  const element = (
    <div class="box short">
      <div>
        <b>{title}</b>
        <small>{note}</small>
      </div>
    </div>
  );
  return { height: shortHeight, to, element };
}

/** Returns the columns left of the lock: the locks whose holders wait for it, and its other waiters. */
function upstream(graph: WaitGraph, here: LockNode, path: LockNode[]): Layer[] {
  const waits = graph.waits.filter((wait) => wait.waitsFor === nameOf(here));
  const sources = find(graph, waits.map((wait) => wait.holds)).filter((lock) => !path.includes(lock));
  const shown = sources.sort((a, b) => Number(b.blocked - a.blocked)).slice(0, maxRows - 1);
  const drawn = new Set(waits.filter((wait) => [...shown, ...path].some((lock) => nameOf(lock) === wait.holds)).map((wait) => wait.leaseId));
  const others = Number(here.mutex?.waiting ?? 0) - drawn.size;
  const boxes = shown.map((lock) => lockBox(lock, "", 0));
  if (others > 0) {
    const note = !drawn.size ? `Longest wait ${age(here.waitedSince)}` : sources.length > shown.length ? "Some block other waiters" : "They block no other waiter";
    boxes.push(shortBox(plural(others, drawn.size ? "more waiter" : "waiter"), note, 0));
  }
  const behind = shown.map((lock, row) => shortBox(plural(lock.blocked, "waiter"), `Longest wait ${age(lock.waitedSince)}`, row));
  return [{ boxes: behind, narrow: true }, { boxes }].filter((layer) => layer.boxes.length);
}

/** Returns the columns from the lock on. Of a long path, they have the first two locks and the last. */
function downstream(graph: WaitGraph, path: LockNode[]): Layer[] {
  const shown = path.length > 3 ? [...path.slice(0, 2), ...path.slice(-1)] : path;
  return shown.map((lock, i) => {
    const role = i === 0 ? "here" : graph.cycle.includes(nameOf(lock)) ? "cyclic" : graph.rootBlockers.includes(nameOf(lock)) ? "root" : "";
    const wait = graph.waits.find((w) => w.holds === nameOf(lock) && w.waitsFor === nameOf(shown[i + 1]));
    const skipped = i === 1 ? path.length - shown.length : 0;
    return { boxes: [lockBox(lock, role, 0)], label: skipped ? `via ${plural(skipped, "lock")}` : wait && `waits ${age(wait.card?.since)}` };
  });
}

function total(boxes: Box[]): number {
  return boxes.reduce((sum, box) => sum + box.height + gap, -gap);
}

/** Returns the middle of a box in a centered column. */
function middle(boxes: Box[], row: number, height: number): number {
  return (height - total(boxes)) / 2 + total(boxes.slice(0, row)) + gap + (boxes[row]?.height ?? 0) / 2;
}

function Arrows({ from, to, height, width }: { from: Layer; to: Layer; height: number; width: number }): JSX.Element {
  const paths = from.boxes.map((box, row) => {
    const [y1, y2] = [middle(from.boxes, row, height), middle(to.boxes, box.to ?? 0, height)];
    return `M0 ${y1}C${width / 2.3} ${y1} ${width / 3} ${y2} ${width - 18} ${y2}H${width - 6}m-4-4 4 4-4 4`;
  });
  return (
    <div class={`arrow ${from.label ? "amber" : ""}`} data-label={from.label ?? "waiting for"}>
      {from.label && <span>{from.label}</span>}
      <svg width={width} height={height} aria-hidden="true">
        <path d={paths.join("")} />
      </svg>
    </div>
  );
}

export function Graph({ graph }: { graph: WaitGraph }): JSX.Element | null {
  const path = pathOf(graph);
  const [here] = path;
  if (!here) return null;
  const left = upstream(graph, here, path);
  const layers = [...left, ...downstream(graph, path)];
  if (layers.length < 2) return null;
  const height = Math.max(...layers.map(({ boxes }) => total(boxes)));
  const width = (layer: Layer): number => (layer.label ? 88 : 48);
  const columns = layers.map((layer, i) => `minmax(0, ${layer.narrow ? 160 : 280}px) ${i + 1 < layers.length ? `${width(layer)}px` : ""}`);
  const loop = path.findIndex((lock) => graph.cycle.includes(nameOf(lock)));
  return (
    <div class="graph" style={{ gridTemplateColumns: columns.join(" "), justifyContent: "center" }}>
      {layers.map((layer, i) => {
        const next = layers[i + 1];
        return (
          <>
            <div class="column">{layer.boxes.map((box) => box.element)}</div>
            {next && <Arrows from={layer} to={next} height={height} width={width(layer)} />}
          </>
        );
      })}
      {loop >= 0 && (
        <div class="back" style={{ gridColumn: `${2 * (left.length + Math.min(loop, 1)) + 1} / -1` }}>
          waits for <Text of={nameOf(path[loop])} />
        </div>
      )}
    </div>
  );
}
