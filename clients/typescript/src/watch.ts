import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { createError } from "./errors.js";
import { KVEvent_Type, type WatchRequestSchema, WatchService } from "./gen/conclave/v1/watch_pb.js";
import { Entry, type SpanOptions, toSpan } from "./keys.js";
import type { Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import { pause, Scope } from "./util/abort.js";
import { checkSignal, defined, invalid, toInt64 } from "./util/arguments.js";

/** Progress messages detect a silent node, and keep the position of an idle watch ahead of compaction. */
const progressMs = 5000;
/** How long the stream of a new watch stays open without an iteration. A later one resumes from its revision. */
const unreadMs = 1000;

export interface WatchOptions extends SpanOptions {
  /** Ends the watch, which then throws the signal's reason. */
  signal?: AbortSignal;
  /** Start with the changes of this revision. Default: with the first change after `ready`. */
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
  /** Resolves when the watch stands, so that it yields every later change. It rejects as the iteration would. */
  readonly ready: Promise<void>;
}

/** Where a watch begins. The history is 0 until a node reports it. */
interface Start {
  revision: bigint;
  history: bigint;
}

export function watch(rpc: Rpc, key: string, options: WatchOptions): Watch {
  if (options.prefix === undefined && options.end === undefined && typeof key === "string" && key.endsWith("/")) {
    throw invalid(`"${key}" looks like a prefix; set prefix: true, or prefix: false to watch only that key`);
  }
  if (options.fromRevision) return Object.assign(changes(rpc, key, options), { ready: Promise.resolve() });
  const unread = new Scope();
  const read = new Scope();
  let stands!: (start: Start) => void;
  const standing = new Promise<Start>((resolve) => {
    stands = resolve;
  });
  const early = changes(rpc, key, options, { stands, unread });
  const first = early.next();
  const ready = Promise.race([standing, first]).then(() => {});
  const closeUnlessRead = async (): Promise<void> => {
    await pause(unreadMs, { signal: read, background: true });
    if (!read.aborted) close();
  };
  const close = (): void => {
    unread.abort();
    early.return().catch(() => {});
  };
  ready.then(closeUnlessRead, () => {});
  async function* iterate(): AsyncGenerator<Change, void> {
    read.abort(null);
    if (unread.aborted) {
      const { revision, history } = await standing;
      return yield* changes(rpc, key, { ...defined(options), fromRevision: revision }, { history });
    }
    try {
      const { done, value } = await first;
      if (!done) yield value;
      yield* early;
    } finally {
      await early.return();
    }
  }
  const events = iterate();
  const end = events.return.bind(events);
  return Object.assign(events, {
    ready,
    return(value: undefined) {
      if (!read.aborted) close();
      return end(value);
    },
  });
}

async function* changes(
  rpc: Rpc,
  key: string,
  options: WatchOptions,
  { stands, unread, history = 0n }: { stands?: (start: Start) => void; unread?: Scope; history?: bigint } = {},
): AsyncGenerator<Change, void> {
  const span = toSpan(key, options);
  let startRevision = toInt64("fromRevision", options.fromRevision ?? 0n);
  // A large revision spans several messages. A new stream repeats the part that was already yielded.
  let current = 0n;
  let yielded = 0;
  let skip = 0;
  const request = (): MessageInitShape<typeof WatchRequestSchema> => {
    skip = yielded;
    return { span, startRevision, previous: options.previous, progressEvery: durationFromMs(progressMs) };
  };
  using signal = new Scope(checkSignal(options.signal), unread);
  const stream = follow(rpc, WatchService.method.watch, request, { signal, idleMs: 3 * progressMs });
  for await (const { message } of stream) {
    history ||= message.historyId;
    if (message.historyId && message.historyId !== history) {
      const text = "the cluster was recreated or restored, so changes may be missing; read the current state again";
      throw createError("CLUSTER_REPLACED", text);
    }
    stands?.({ revision: message.revision + 1n, history });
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
