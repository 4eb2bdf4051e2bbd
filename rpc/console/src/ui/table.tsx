import type { ComponentChildren, DOMAttributes, JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { route } from "../core/route";

export interface Column<Row> {
  title: string;
  cell: (row: Row) => ComponentChildren;
  /** number aligns right, wide hides on a phone, and text takes the free width and is cut at its end. */
  class?: string;
}

export interface Steady<Row> {
  rows: { id: string; row: Row; gone: boolean }[];
  /** The event handlers for the element around the rows. */
  handlers: DOMAttributes<HTMLDivElement>;
}

/** Rows that are gone stay only in this many places, so that a busy list does not grow without end. */
const minPlaces = 50;

/**
 * Keeps rows in place while the pointer or the focus is on them, or text is selected. A row that
 * disappears meanwhile stays, marked as gone, and new ones are added at the end. Another URL applies at once.
 */
export function useSteady<Row>(rows: Row[], idOf: (row: Row) => string): Steady<Row> {
  const [pointer, setPointer] = useState(false);
  const [focus, setFocus] = useState(false);
  const shown = useRef({ route: route.value, changed: 0, rows: [] as Steady<Row>["rows"] });
  if (shown.current.route !== route.value) shown.current = { route: route.value, changed: performance.now(), rows: [] };
  const current = new Map(rows.map((row) => [idOf(row), row]));
  const loading = shown.current.changed > 0 && performance.now() - shown.current.changed < 800;
  const held = (pointer || focus || getSelection()?.isCollapsed === false) && !loading ? shown.current.rows : [];
  const places = Math.max(minPlaces, rows.length);
  const next = held.map(({ id, row }) => ({ id, row: current.get(id) ?? row, gone: !current.delete(id) })).filter(({ gone }, i) => !gone || i < places);
  for (const [id, row] of current) next.push({ id, row, gone: false });
  shown.current.rows = next;
  return {
    rows: next,
    handlers: {
      onPointerEnter: (event) => setPointer(event.pointerType === "mouse"),
      onPointerLeave: () => setPointer(false),
      onFocusIn: (event) => setFocus(event.target instanceof Element && event.target.matches(":focus-visible")),
      onFocusOut: () => setFocus(false),
    },
  };
}

interface TableProps<Row> {
  columns: Column<Row>[];
  rows: Row[];
  id: (row: Row) => string;
  chosen?: (row: Row) => boolean;
  empty?: ComponentChildren;
}

export function Table<Row>({ columns, rows, id, chosen, empty }: TableProps<Row>): JSX.Element {
  const steady = useSteady(rows, id);
  return (
    <div {...steady.handlers}>
      {steady.rows.length === 0 ? (
        empty
      ) : (
        <table>
          <thead>
            <tr>
              {columns.map((column) => (
                <th class={column.class}>{column.title}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {steady.rows.map(({ id, row, gone }) => (
              <tr key={id} class={gone ? "gone" : chosen?.(row) ? "chosen" : undefined}>
                {columns.map((column) => (
                  <td class={column.class}>{column.cell(row)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </div>
  );
}
