import type { JSX } from "preact";
import { clock } from "../core/clock";
import { millis } from "../core/format";
import { paused } from "../core/poll";
import { stale } from "../core/state";
import type { GetSeriesResponse } from "@conclavehq/client/gen/inspect_pb";
import type { Tone } from "./parts";

/** The fewest steps that a chart spans, so that a node that just started has a short line. */
const minSteps = 12;

interface StatProps {
  title: string;
  series: GetSeriesResponse | undefined;
  name: string;
  format: (value: number) => string;
  unit?: string | ((value: number) => string);
  /** The current value, if it is known better than from the last point. */
  value?: number;
  tone?: Tone;
}

/** A figure with its last hour. A gap in the series is a gap in the line. */
export function Stat({ title, series, name, format, unit, value, tone = "blue" }: StatProps): JSX.Element {
  const points = series?.series.find((s) => s.name === name)?.points ?? [];
  const peak = Math.max(0, value ?? 0, ...points.filter(Number.isFinite));
  const steps = Math.max(minSteps, points.length - 1);
  const lines: [x: number, y: number][][] = [[]];
  for (const [i, point] of points.entries()) {
    if (Number.isFinite(point)) lines.at(-1)?.push([steps - (points.length - 1 - i), 99 - (peak ? (point / peak) * 85 : 0)]);
    else lines.push([]);
  }
  const current = value ?? points.at(-1) ?? Number.NaN;
  const before = (share: number): string => (series?.end ? clock(millis(series.end) - share * steps * millis(series.step), false) : "");
  return (
    <div class="stat">
      <p class="row soft">
        {title}
        {peak > 0 && <small class="end wide">peak {format(peak)}</small>}
      </p>
      <strong>
        {Number.isFinite(current) ? format(current) : "–"} <small>{typeof unit === "function" ? unit(current) : unit}</small>
      </strong>
      <svg class={`chart ${tone}`} viewBox={`0 0 ${steps} 100`} preserveAspectRatio="none" role="img" aria-label={`${title} over time`}>
        {lines.map(([first, ...rest]) => {
          if (!first) return null;
          const line = rest.length ? [first, ...rest] : [[first[0] - 0.3, first[1]], first];
          return (
            <>
              <polygon points={`${line[0]?.[0]},100 ${line.join(" ")} ${line.at(-1)?.[0]},100`} />
              <polyline points={line.join(" ")} />
            </>
          );
        })}
      </svg>
      <div class="axis">
        <span>{before(1)}</span>
        <span>{before(0.5)}</span>
        <span>{stale.value || paused.value ? before(0) : "now"}</span>
      </div>
    </div>
  );
}
