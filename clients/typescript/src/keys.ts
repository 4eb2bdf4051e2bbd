import type { MessageInitShape } from "@bufbuild/protobuf";
import { parseExactly } from "./codecs.js";
import { type KeyValue, KVService, type SpanSchema } from "./gen/conclave/v1/kv_pb.js";
import type { Value } from "./gen/conclave/v1/types_pb.js";
import type { Holds } from "./lock.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import type { Session } from "./session.js";
import type { Fence } from "./tenure.js";
import { checkCount, checkName, checkString, invalid, optionalInt64 } from "./util/arguments.js";
import { bytesOf, type Data, textOf, toValue } from "./values.js";

const { method } = KVService;
/** The longest key that a request can name. The etcd API can write longer ones. */
const maxKeyBytes = 4096;

/** Extends a key to many. */
export interface SpanOptions {
  /** Select all keys that start with the key. */
  prefix?: boolean;
  /** Select the keys from the key up to, but not including, this one. */
  end?: string;
}

export interface WriteOptions extends CallOptions {
  /**
   * Write only if this hold, term or job is still current; otherwise, the call rejects with a `LostError`. An
   * explicit `undefined` is rejected, because it usually comes from a `tryLock` that failed.
   */
  guard?: Fence | readonly Fence[];
  /** The API's name for `guard`. If both are set, all of them apply. */
  guards?: Fence | readonly Fence[];
}

export interface GetOptions extends CallOptions {
  /** Read a past revision. */
  revision?: bigint;
}

export interface PutOptions extends WriteOptions {
  /** Delete the key when this session ends. */
  session?: Session;
}

export interface DeleteOptions extends WriteOptions, SpanOptions {}

export interface RangeOptions extends GetOptions {
  /** Read up to, but not including, this key. Default: read the keys that start with the first argument. */
  end?: string;
  /** The maximum number of keys. Default: all. */
  limit?: number;
  /** The number of keys per request, to each of which `timeoutMs` applies. Default: 1000. */
  pageSize?: number;
  /** Omit the values. */
  keysOnly?: boolean;
}

/** One version of a key. */
export class Entry {
  readonly key: string;
  /** The value as UTF-8 text. Use `bytes` for binary data. */
  readonly value: string;
  readonly createRevision: bigint;
  readonly modRevision: bigint;
  /** The number of writes since the key was created. */
  readonly version: bigint;
  /** The lease that owns the key, or 0. */
  readonly leaseId: bigint;
  readonly #value: Value | undefined;

  constructor(kv: KeyValue) {
    this.key = kv.key || new TextDecoder().decode(kv.keyBytes);
    this.value = textOf(kv.value);
    this.createRevision = kv.createRevision;
    this.modRevision = kv.modRevision;
    this.version = kv.version;
    this.leaseId = kv.leaseId;
    this.#value = kv.value;
  }

  get bytes(): Uint8Array {
    return bytesOf(this.#value);
  }

  /** Parses the value as JSON, and throws if a number cannot represent one of its integers. `T` is not validated. */
  json<T = unknown>(): T {
    return parseExactly(this.value, "read the value as text") as T;
  }
}

/** The keys of a range at one revision. */
export interface Snapshot {
  entries: Entry[];
  /** Watch from the next revision to see every later change. */
  revision: bigint;
}

export function toSpan(key: string, { prefix, end }: SpanOptions): MessageInitShape<typeof SpanSchema> {
  if (prefix && end !== undefined) throw invalid("set either prefix or end, not both");
  if (prefix) return { key: checkString("the prefix", key), extent: { case: "prefix", value: true } };
  if (end === undefined) return { key: checkName("the key", key) };
  return { key: checkString("the key", key), extent: { case: "end", value: checkName("end", end) } };
}

export function fencesOf(options: WriteOptions): Fence[] {
  const given = (["guard", "guards"] as const).filter((name) => name in options);
  return given.flatMap((name) =>
    [options[name]].flat().flatMap((fence: Partial<Fence & Pick<Holds, "fences">> | undefined) => {
      if (fence?.fences) return fence.fences;
      if (typeof fence?.check === "function" && typeof fence.guard === "object") return fence as Fence;
      throw invalid(`${name} must be a hold, a term, a job or share.guard(partition)`);
    }),
  );
}

export function toGuards(options: WriteOptions): Fence["guard"][] {
  return fencesOf(options).map((fence) => {
    (fence.checkHeld ?? fence.check).call(fence);
    return fence.guard;
  });
}

export function leaseOf(session: Session | undefined): bigint | undefined {
  session?.check();
  return session?.id;
}

export async function get(rpc: Rpc, key: string, options: GetOptions): Promise<Entry | undefined> {
  const request = { key: checkName("the key", key), revision: optionalInt64("revision", options.revision) };
  const { kv } = await rpc.call(method.get, request, callOptions(options));
  return kv && new Entry(kv);
}

export async function put(rpc: Rpc, key: string, value: Data, options: PutOptions): Promise<bigint> {
  const request = {
    key: checkName("the key", key),
    value: toValue(value),
    leaseId: leaseOf(options.session),
    guards: toGuards(options),
  };
  return (await rpc.call(method.put, request, callOptions(options))).revision;
}

export async function remove(rpc: Rpc, key: string, options: DeleteOptions): Promise<number> {
  const request = { span: toSpan(key, options), guards: toGuards(options) };
  return Number((await rpc.call(method.delete, request, callOptions(options))).deleted);
}

/** Yields the pages of a range, all at the revision of the first. */
export async function* pages(rpc: Rpc, key: string, options: RangeOptions): AsyncGenerator<Snapshot, void> {
  const pageSize = checkCount("pageSize", options.pageSize ?? 1000);
  let left = options.limit === undefined ? Infinity : checkCount("limit", options.limit);
  let span = toSpan(key, { prefix: options.end === undefined, end: options.end });
  let revision = optionalInt64("revision", options.revision);
  const end = options.end ?? prefixEnd(key);
  for (let repeated = 0; ; ) {
    const limit = BigInt(Math.min(left, pageSize) + repeated);
    const request = { span, revision, limit, keysOnly: options.keysOnly, skipCount: true };
    const page = await rpc.call(method.range, request, callOptions(options));
    revision ||= page.revision;
    const found = page.kvs.slice(repeated);
    const more = page.more && found.length < left;
    const kvs = more ? found.slice(0, found.findLastIndex(isAddressable) + 1) : found;
    yield { entries: kvs.map((kv) => new Entry(kv)), revision };
    if (!more) return;
    const last = kvs.at(-1);
    if (!last) throw invalid("a whole page of keys is too long or not valid UTF-8; raise pageSize");
    left -= kvs.length;
    // The successor of a key of the maximum length is too long, so that key is read again.
    repeated = Buffer.byteLength(last.key) === maxKeyBytes ? 1 : 0;
    const from = repeated ? last.key : `${last.key}\0`;
    span = { key: from, extent: end ? { case: "end", value: end } : { case: "fromKey", value: true } };
  }
}

/** Reports whether a request can name a key, and so continue after it. */
function isAddressable({ key }: KeyValue): boolean {
  return key !== "" && Buffer.byteLength(key) <= maxKeyBytes;
}

/** Returns the first key after all keys with a prefix, if there is one. UTF-8 sorts by code point. */
function prefixEnd(prefix: string): string | undefined {
  const characters = [...prefix];
  while (characters.length > 0) {
    const last = characters.pop()?.codePointAt(0) ?? 0;
    if (last < 0x10ffff) return characters.join("") + String.fromCodePoint(last === 0xd7ff ? 0xe000 : last + 1);
  }
  return undefined;
}
