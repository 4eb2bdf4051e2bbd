import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { createError } from "./errors.js";
import { KVService } from "./gen/conclave/v1/kv_pb.js";
import { KVEvent_Type, type WatchRequestSchema, WatchService } from "./gen/conclave/v1/watch_pb.js";
import { Entry, type SpanOptions, toSpan } from "./keys.js";
import type { Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import { Scope } from "./util/abort.js";
import { checkSignal, invalid, toInt64 } from "./util/arguments.js";

/** Progress messages detect a silent node, and keep the position of an idle watch ahead of compaction. */
const progressMs = 5000;

export interface WatchOptions extends SpanOptions {
  /** Ends the watch, which then throws the signal's reason. */
  signal?: AbortSignal;
  /** Start with the changes of this revision. Default: with the first change after the call. */
  fromRevision?: bigint;
  /** Include the previous version of each key. */
  previous?: boolean;
}

/** One change of one key. The changes of a transaction have the same revision. */
export type WatchEvent = { key: string; revision: bigint; previous: Entry | undefined } & (
  | { type: "put"; entry: Entry; value?: string }
  | { type: "delete"; entry?: undefined; value?: undefined }
);

/** An event as a watch yields it. A put has the `value` of its entry. */
type Change = WatchEvent & ({ type: "put"; value: string } | { type: "delete" });

export interface Watch extends AsyncGenerator<Change, void> {
  /** Resolves when the watch has its first revision, so that it yields the later changes of other clients, too. */
  readonly ready: Promise<void>;
}

export function watch(rpc: Rpc, key: string, options: WatchOptions): Watch {
  if (options.prefix === undefined && options.end === undefined && typeof key === "string" && key.endsWith("/")) {
    throw invalid(`"${key}" looks like a prefix; set prefix: true, or prefix: false to watch only that key`);
  }
  const ended = new Scope();
  const start = options.fromRevision ? Promise.resolve(options.fromRevision) : nextRevision(rpc, key, options, ended);
  const ready = start.then(() => {});
  ready.catch(() => {}); // the iteration throws it
  if (!options.fromRevision) rpc.delayCallsUntil(ready);
  const events = changes(rpc, key, options, start);
  const end = events.return.bind(events);
  return Object.assign(events, {
    ready,
    return(value: undefined) {
      ended.abort();
      return end(value);
    },
  });
}

/** Returns the current revision. The read needs the same permission as a watch of the span, and outlasts an outage. */
export async function headRevision(rpc: Rpc, span: ReturnType<typeof toSpan>, signal: Scope): Promise<bigint> {
  const request = { span, limit: 1n, keysOnly: true, skipCount: true };
  return (await rpc.call(KVService.method.range, request, { signal, timeoutMs: Infinity, overtakes: true })).revision;
}

/** Returns the first revision of a watch that begins now, unless it ends before. */
async function nextRevision(rpc: Rpc, key: string, options: WatchOptions, ended: Scope): Promise<bigint | undefined> {
  using signal = new Scope(checkSignal(options.signal), ended);
  try {
    return (await headRevision(rpc, toSpan(key, options), signal)) + 1n;
  } catch (error) {
    if (!ended.aborted) throw error;
    return undefined;
  }
}

async function* changes(
  rpc: Rpc,
  key: string,
  options: WatchOptions,
  start: Promise<bigint | undefined>,
): AsyncGenerator<Change, void> {
  const first = await start;
  if (first === undefined) return;
  const span = toSpan(key, options);
  let startRevision = toInt64("fromRevision", first);
  let history = 0n; // until a node reports it
  // A large revision spans several messages. A new stream repeats the part that was already yielded.
  let current = 0n;
  let yielded = 0;
  let skip = 0;
  const request = (): MessageInitShape<typeof WatchRequestSchema> => {
    skip = yielded;
    return { span, startRevision, previous: options.previous, progressEvery: durationFromMs(progressMs) };
  };
  const stream = follow(rpc, WatchService.method.watch, request, { signal: options.signal, idleMs: 3 * progressMs });
  for await (const { message } of stream) {
    history ||= message.historyId;
    if (message.historyId && message.historyId !== history) {
      const text = "the cluster was recreated or restored, so changes may be missing; read the current state again";
      throw createError("CLUSTER_REPLACED", text);
    }
    for (const { type, kv, previous } of message.events) {
      if (!kv) continue;
      if (kv.modRevision !== current) [current, yielded, skip] = [kv.modRevision, 0, 0];
      if (skip > 0) {
        skip--;
        continue;
      }
      options.signal?.throwIfAborted();
      yielded++;
      const entry = new Entry(kv);
      const event = { key: entry.key, revision: current, previous: previous && new Entry(previous) };
      yield type === KVEvent_Type.DELETE
        ? { type: "delete", ...event }
        : { type: "put", ...event, entry, value: entry.value };
    }
    if (message.revision >= startRevision) startRevision = message.revision + 1n;
    if (message.revision >= current) yielded = 0;
  }
}
