import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { KVService } from "./gen/conclave/v1/kv_pb.js";
import { KVEvent_Type, type WatchRequestSchema, WatchService } from "./gen/conclave/v1/watch_pb.js";
import { Entry, pages, toSpan } from "./keys.js";
import { Stamp } from "./lease/deadline.js";
import type { Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import type { Scope } from "./util/abort.js";
import { type Tree, ViewState, withEntry, withoutKey } from "./view-state.js";

const progressMs = 2000;
const silentMs = 3 * progressMs;

/** Reads the states of a prefix in one history. */
export class Feed {
  readonly #rpc: Rpc;
  readonly #prefix: string;
  readonly #signal: Scope;
  /** When the last message arrived, if the stream is open and has caught up. */
  #heard: Stamp | undefined;

  constructor(rpc: Rpc, prefix: string, signal: Scope) {
    this.#rpc = rpc;
    this.#prefix = prefix;
    this.#signal = signal;
  }

  get current(): boolean {
    return this.#heard !== undefined && this.#heard.ageMs < silentMs;
  }

  /** Loads the keys, and then yields a state for each revision that changes them. It ends if the history changes. */
  async *states(): AsyncGenerator<ViewState, void> {
    const span = toSpan(this.#prefix, { prefix: true });
    // `tree` has all changes up to the revision `complete`, and `next` also a part of the revision `partial`.
    let tree: Tree | undefined;
    let next: Tree | undefined;
    let complete: bigint | undefined;
    let partial: bigint | undefined;
    let [history, head] = [0n, 0n];
    const request = (): MessageInitShape<typeof WatchRequestSchema> => {
      [next, partial] = [tree, undefined];
      const startRevision = complete === undefined ? 0n : complete + 1n;
      return { span, startRevision, progressEvery: durationFromMs(progressMs) };
    };
    const commit = (revision: bigint): ViewState => {
      [tree, complete, partial] = [next, revision, undefined];
      return new ViewState(tree, revision);
    };
    const onBreak = (): void => {
      this.#heard = undefined;
    };
    const options = { signal: this.#signal, idleMs: silentMs, onBreak };
    try {
      for await (const { message, first } of follow(this.#rpc, WatchService.method.watch, request, options)) {
        history ||= message.historyId;
        if (message.historyId && message.historyId !== history) return;
        if (complete === undefined) {
          // The stream stands and has named its history, so it reports whatever follows the load.
          let revision = message.revision;
          const reading = { revision, signal: this.#signal.signal, timeoutMs: Infinity };
          for await (const page of pages(this.#rpc, this.#prefix, reading)) {
            for (const entry of page.entries) next = withEntry(next, entry);
            revision = page.revision;
          }
          this.#heard = new Stamp();
          yield commit(revision);
          continue;
        }
        if (first) head = await this.#head();
        if (this.#heard) this.#heard = new Stamp();
        for (const { type, kv } of message.events) {
          if (!kv || kv.modRevision <= complete) continue;
          if (partial !== undefined && partial !== kv.modRevision) yield commit(partial);
          const entry = new Entry(kv);
          next = type === KVEvent_Type.DELETE ? withoutKey(next, entry.key) : withEntry(next, entry);
          partial = kv.modRevision;
        }
        if (partial !== undefined && partial <= message.revision) yield commit(partial);
        if (message.revision > complete) complete = message.revision;
        if (complete >= head) this.#heard ??= new Stamp();
      }
    } finally {
      onBreak();
    }
  }

  /** Returns the revision that a new stream must reach. */
  async #head(): Promise<bigint> {
    const request = { span: toSpan(this.#prefix, { prefix: true }), limit: 1n, keysOnly: true, skipCount: true };
    return (await this.#rpc.call(KVService.method.range, request, { signal: this.#signal, timeoutMs: Infinity }))
      .revision;
  }
}
