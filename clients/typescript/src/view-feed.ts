import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { KVEvent_Type, type WatchRequestSchema, WatchService } from "./gen/conclave/v1/watch_pb.js";
import { Entry, pages, toSpan } from "./keys.js";
import { Stamp } from "./lease/deadline.js";
import type { Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import type { Scope } from "./util/abort.js";
import { type Tree, ViewState, withEntry, withoutKey } from "./view-state.js";
import { headRevision } from "./watch.js";

const progressMs = 2000;
const silentMs = 3 * progressMs;
/** How often the head is read while events arrive, because they may have waited in a backlog. */
const recheckMs = 1000;

export interface Version {
  readonly state: ViewState;
  /** A time at which the cluster had no newer state. */
  confirmed?: Stamp | undefined;
}

/** Reads the states of a prefix in one history. */
export class Feed {
  readonly #rpc: Rpc;
  readonly #prefix: string;
  readonly #signal: Scope;
  /** Whether the stream is open and has caught up. */
  #following = false;

  constructor(rpc: Rpc, prefix: string, signal: Scope) {
    this.#rpc = rpc;
    this.#prefix = prefix;
    this.#signal = signal;
  }

  isFresh({ confirmed }: Version): boolean {
    return this.#following && confirmed !== undefined && confirmed.ageMs < silentMs;
  }

  /** Loads the keys, and yields the newest complete state after each message. It ends if the history changes. */
  async *versions(): AsyncGenerator<Version, void> {
    const span = toSpan(this.#prefix, { prefix: true });
    // `tree` has all changes up to the revision `complete`, and `next` also a part of the revision `partial`.
    let tree: Tree | undefined;
    let next: Tree | undefined;
    let complete: bigint | undefined;
    let partial: bigint | undefined;
    let newest: Version | undefined;
    let history = 0n;
    // `head` is the cluster's revision at the time `asked`, and `busy` says whether events have arrived since then.
    let [head, asked, busy] = [0n, new Stamp(), false];
    let confirmed: Stamp | undefined;
    const readHead = async (): Promise<void> => {
      [asked, busy] = [new Stamp(), false];
      head = await headRevision(this.#rpc, span, this.#signal);
    };
    const request = (): MessageInitShape<typeof WatchRequestSchema> => {
      [next, partial] = [tree, undefined];
      const startRevision = complete === undefined ? 0n : complete + 1n;
      return { span, startRevision, progressEvery: durationFromMs(progressMs) };
    };
    const commit = (revision: bigint): Version => {
      [tree, complete, partial] = [next, revision, undefined];
      return { state: new ViewState(tree, revision) };
    };
    const confirm = (version: Version, atHead: boolean): Version => {
      if (atHead) {
        if (!busy) asked = new Stamp(); // an idle stream has no backlog
        confirmed = asked;
        this.#following = true;
      }
      version.confirmed = confirmed;
      return version;
    };
    const onBreak = (): void => {
      this.#following = false;
    };
    const options = { signal: this.#signal, idleMs: silentMs, onBreak };
    try {
      for await (const { message, first } of follow(this.#rpc, WatchService.method.watch, request, options)) {
        history ||= message.historyId;
        if (message.historyId && message.historyId !== history) return;
        if (newest === undefined || complete === undefined) {
          // The stream stands and has named its history, so it reports whatever follows the load.
          let revision = message.revision;
          const reading = { revision, signal: this.#signal.signal, timeoutMs: Infinity };
          for await (const page of pages(this.#rpc, this.#prefix, reading)) {
            for (const entry of page.entries) next = withEntry(next, entry);
            revision = page.revision;
          }
          newest = commit(revision);
          yield confirm(newest, true);
          continue;
        }
        if (first) await readHead();
        busy ||= message.events.length > 0;
        for (const { type, kv } of message.events) {
          if (!kv || kv.modRevision <= complete) continue;
          if (partial !== undefined && partial !== kv.modRevision) newest = commit(partial);
          const entry = new Entry(kv);
          next = type === KVEvent_Type.DELETE ? withoutKey(next, entry.key) : withEntry(next, entry);
          partial = kv.modRevision;
        }
        if (partial !== undefined && partial <= message.revision) newest = commit(partial);
        if (message.revision > complete) complete = message.revision;
        yield confirm(newest, complete >= head);
        if (busy && complete >= head && asked.ageMs >= recheckMs) await readHead();
      }
    } finally {
      onBreak();
    }
  }
}
