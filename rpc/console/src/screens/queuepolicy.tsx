// The dialog that edits the policy of a queue. It sends only the fields that were changed.
import { type Duration, durationFromMs } from "@bufbuild/protobuf/wkt";
import { signal } from "@preact/signals";
import { queueFlow } from "../core/api";
import { duration, millis, number } from "../core/format";
import { commandLine } from "../core/quote";
import type { QueuePolicy } from "@conclavehq/client/gen/queue_pb";
import type { Action } from "../ui/action";
import { Text } from "../ui/text";

type Flag = "max-running" | "max-running-per-lane" | "rate" | "job-timeout" | "retain-done" | "expire-dead";

interface Field {
  flag: Flag;
  label: string;
  current: number;
  /** What follows the number in the flag's value. */
  unit: string;
  /** The range that the node accepts, apart from 0. */
  least: number;
  most: number;
}

const maxRunning = 10_000_000;
const maxTokens = 100_000_000;
const maxSeconds = 366 * 86_400;

function fieldsOf(policy: QueuePolicy | undefined, periodMs: number): Field[] {
  const seconds = (flag: Flag, label: string, of: Duration | undefined, least = 0.001): Field => ({ flag, label: `${label}, in seconds`, current: millis(of) / 1000, unit: "s", least, most: maxSeconds });
  const count = (flag: Flag, label: string, of: bigint | undefined, most: number, unit = ""): Field => ({ flag, label, current: Number(of ?? 0), unit, least: 1, most });
  return [
    count("max-running", "Running jobs", policy?.maxRunning, maxRunning),
    count("max-running-per-lane", "Running jobs per lane", policy?.maxRunningPerLane, maxRunning),
    count("rate", `Claims in ${duration(periodMs)}`, policy?.rate?.tokens, maxTokens, `/${periodMs / 1000}s`),
    seconds("job-timeout", "Time limit per attempt", policy?.jobTimeout, 0.1),
    seconds("retain-done", "Keep done jobs", policy?.retainDone),
    seconds("expire-dead", "Remove dead jobs after", policy?.expireDead),
  ];
}

/** Returns the number in a text if the node would store exactly that, and otherwise NaN. */
function parse({ unit, least, most }: Field, text: string): number {
  const value = (unit === "s" ? /^(\d+|\d*\.\d{1,3})$/ : /^\d+$/).test(text.trim()) ? Number(text) : Number.NaN;
  return value === 0 || (value >= least && value <= most) ? value : Number.NaN;
}

function rule({ label, unit, least, most }: Field): string {
  const range = `from ${least} to ${number(most)}`;
  return `“${label}” must be 0, or ${unit === "s" ? `a number ${range} with at most three decimals` : `a whole number ${range}`}.`;
}

export function editPolicy(namespace: string, queue: string, policy: QueuePolicy | undefined): Action {
  const periodMs = policy?.rate?.period ? millis(policy.rate.period) : 1000;
  // A burst that equals the rate is the default, and follows it.
  const burst = policy?.rate?.burst === policy?.rate?.tokens ? undefined : policy?.rate?.burst;
  const fields = fieldsOf(policy, periodMs);
  const changed = signal<Partial<Record<Flag, number>>>({});
  const read = <T,>(flag: Flag, convert: (value: number) => T): T | undefined => {
    const value = changed.value[flag];
    return value === undefined || Number.isNaN(value) ? undefined : convert(value);
  };
  const time = (seconds: number): Duration => durationFromMs(Math.round(seconds * 1000));
  return {
    title: <>Edit the limits of <Text of={queue} chip /></>,
    body: "The value 0 removes a setting. A program or a configuration file that sets the same limit later overrides this change.",
    // An input of the type number would drop characters, and so turn 5m into 5.
    fields: fields.map((field) => (
      <label key={field.flag} class="field">
        {field.label}
        <input
          required
          name={field.flag}
          inputMode="decimal"
          autocomplete="off"
          defaultValue={field.current}
          onInput={(event) => {
            const value = parse(field, event.currentTarget.value);
            changed.value = { ...changed.value, [field.flag]: value === field.current ? undefined : value };
          }}
        />
      </label>
    )),
    problem: () => {
      const wrong = fields.find(({ flag }) => Number.isNaN(changed.value[flag]));
      if (wrong) return rule(wrong);
      return fields.some(({ flag }) => changed.value[flag] !== undefined) ? undefined : "Nothing has changed.";
    },
    confirm: "Save limits",
    command: () => {
      const flags = Object.fromEntries(fields.map(({ flag, unit }) => [flag, read(flag, (value) => (value ? value + unit : "0"))]));
      return commandLine(namespace, "queue set", [queue], { ...flags, burst: changed.value.rate && burst ? String(burst) : undefined });
    },
    run: async (steps) => {
      const request = {
        maxRunning: read("max-running", BigInt),
        maxRunningPerLane: read("max-running-per-lane", BigInt),
        rate: read("rate", (tokens) => (tokens ? { tokens: BigInt(tokens), period: durationFromMs(periodMs), burst } : {})),
        jobTimeout: read("job-timeout", time),
        retainDone: read("retain-done", time),
        expireDead: read("expire-dead", time),
      };
      await steps.run((requestId) => queueFlow.setQueuePolicy({ namespace, requestId, queue, ...request }));
      return "The limits are saved.";
    },
  };
}
