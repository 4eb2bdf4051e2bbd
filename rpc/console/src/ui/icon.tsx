import type { JSX } from "preact";

const paths = {
  alert: "M8 2.2l6.2 11H1.8zM8 6.5v3M8 11.4v.1",
  barrier: "M13 2.5v11M2.5 8h7M7 5.3L9.7 8 7 10.7",
  check: "M3 8.5l3.2 3L13 4.5",
  clock: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM8 5v3l2 1.5",
  copy: "M6 6h7.5v7.5H6zM3.5 10h-1V2.5H10v1",
  flag: "M3.5 14V2.5h9l-2 3.2 2 3.3h-9",
  folder: "M2 4h4.2l1.5 1.7H14V13H2z",
  gauge: "M3.5 13a6 6 0 1 1 9 0M8 9.5L10.5 6.5",
  hash: "M6.5 2.5l-1 11M10.5 2.5l-1 11M3 6h10.5M2.5 10H13",
  home: "M2.5 2.5h4v5h-4zM9.5 8.5h4v5h-4zM9.5 2.5h4v3h-4zM2.5 10.5h4v3h-4z",
  key: "M5.2 8a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 0 0 0-5.6zM7.3 8.7L13 3M11 5l2 2",
  lock: "M4.5 7h7A1.5 1.5 0 0 1 13 8.5v4a1.5 1.5 0 0 1-1.5 1.5h-7A1.5 1.5 0 0 1 3 12.5v-4A1.5 1.5 0 0 1 4.5 7zM5.3 7V4.7a2.7 2.7 0 0 1 5.4 0V7",
  node: "M2.5 2.5h11v4.3h-11zM2.5 9.2h11v4.3h-11zM5 4.7h.1M5 11.4h.1",
  out: "M6.5 2.5h-4v11h4M6.5 8H14M11.5 5.3L14.2 8l-2.7 2.7",
  pause: "M6 4.5v7M10 4.5v7",
  pick: "M5.5 6L8 3.5 10.5 6M5.5 10L8 12.5l2.5-2.5",
  pie: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM8 2v6l5 3.2M8 8l-5 3.2",
  play: "M5.5 4v8l6.5-4z",
  pulse: "M1.5 8h3l2-5 3 10 2-5h3",
  queue: "M2 5l6-3 6 3-6 3zM2 8.2l6 3 6-3M2 11.3l6 3 6-3",
  retry: "M3 8.5A5.1 5.1 0 1 0 4.5 4.4L2.8 6M2.8 2.8V6H6",
  right: "M6.5 4.5L10 8l-3.5 3.5",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9zM10.4 10.4l3.1 3.1",
  service: "M8 1.8l5.5 3v6.4l-5.5 3-5.5-3V4.8zM2.7 5L8 8l5.3-3M8 8v6",
  shell: "M3 4.5L6.5 8 3 11.5M8.5 12H13",
  user: "M8 2.5a2.6 2.6 0 1 0 0 5.2 2.6 2.6 0 0 0 0-5.2zM3 13.5c.7-4.3 9.3-4.3 10 0",
  wait: "M4 2h8M4 14h8M5 2v2.5L8 8l3-3.5V2M5 14v-2.5L8 8l3 3.5V14",
};

export type IconName = keyof typeof paths;

export function Icon({ name, class: extra = "" }: { name: IconName; class?: string }): JSX.Element {
  return (
    <svg class={`icon ${extra}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}

export function Brand(): JSX.Element {
  return (
    <div class="brand row">
      <svg viewBox="0 0 20 20" aria-hidden="true">
        <circle cx="10" cy="3.2" r="2.9" class="blue" fill="currentColor" />
        <circle cx="15.6" cy="5.9" r="2" />
        <circle cx="17" cy="12" r="2" />
        <circle cx="13.1" cy="16.9" r="2" />
        <circle cx="6.9" cy="16.9" r="2" />
        <circle cx="3" cy="12" r="2" />
        <circle cx="4.4" cy="5.9" r="2" />
      </svg>
      Conclave
    </div>
  );
}
