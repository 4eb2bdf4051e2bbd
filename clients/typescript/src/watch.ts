import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { createError } from "./errors.js";
import { KVEvent_Type, type WatchRequestSchema, WatchService } from "./gen/conclave/v1/watch_pb.js";
import { Entry, type SpanOptions, toSpan } from "./keys.js";
import type { Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import { toInt64 } from "./util/arguments.js";

/** Progress messages detect a silent node, and keep the position of an idle watch ahead of compaction. */
const progressMs = 5000;

export interface WatchOptions extends SpanOptions {
  /** Ends the watch, which then throws the signal's reason. */
  signal?: AbortSignal;
  /** Start with the changes of this revision. Default: with the first change after the iteration has begun. */
  fromRevision?: bigint;
  /** Include the previous version of each key. */
  previous?: boolean;
}

/** One change of one key. The changes of a transaction have the same revision. */
export type WatchEvent = { key: string; revision: bigint; previous: Entry | undefined } & (
  | { type: "put"; entry: Entry }
  | { type: "delete"; entry?: undefined }
);

export async function* watch(rpc: Rpc, key: string, options: WatchOptions): AsyncGenerator<WatchEvent, void> {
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
  const stream = follow(rpc, WatchService.method.watch, request, { signal: options.signal, idleMs: 3 * progressMs });
  let history = 0n; // until a node reports it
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
      yield type === KVEvent_Type.DELETE ? { type: "delete", ...event } : { type: "put", ...event, entry };
    }
    if (message.revision >= startRevision) startRevision = message.revision + 1n;
    if (message.revision >= current) yielded = 0;
  }
}
