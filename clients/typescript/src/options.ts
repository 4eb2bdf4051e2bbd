import { type DescMethod, isMessage } from "@bufbuild/protobuf";
import type { ApiOptions } from "./api.js";
import type { ClientLockOptions } from "./client.js";
import type { ClientOptions, TlsOptions } from "./config.js";
import type { AddOptions, SetOptions } from "./counter.js";
import type { CampaignOptions, RunOptions } from "./election.js";
import type { DeleteOptions, GetOptions, PutOptions, RangeOptions } from "./keys.js";
import type { LockOptions } from "./lock.js";
import type { EnqueueOptions, JobOptions } from "./queue.js";
import type { Rate, TakeOptions } from "./rate.js";
import type { InstanceUpdate, RegisterOptions } from "./registration.js";
import type { CallOptions } from "./rpc/rpc.js";
import type { ScheduleDefinition } from "./schedule.js";
import type { SessionOptions } from "./session.js";
import type { WatchOptions } from "./watch.js";
import type { WorkOptions } from "./worker.js";

/** Lists the options of a type. The compiler rejects a list that lacks one. */
function names<Options>(all: Record<keyof Options, true>): readonly string[] {
  return Object.keys(all);
}

const signal = true;
const ttlMs = true;
const call = { signal, timeoutMs: true } as const;
const write = { ...call, guard: true, guards: true } as const;
const span = { prefix: true, end: true } as const;
const lock = { signal, shared: true, slots: true, lockDelayMs: true, purpose: true, keeps: true } as const;
const candidacy = { signal, ttlMs, value: true, priority: true } as const;
const instance = { status: true, weight: true, metadata: true } as const;
const job = {
  priority: true,
  delayMs: true,
  group: true,
  dedupId: true,
  maxAttempts: true,
  backoff: true,
  retainMs: true,
  headers: true,
} as const;

/** The options of each kind of call. */
export const knownOptions = {
  client: names<ClientOptions>({
    endpoints: true,
    namespace: true,
    user: true,
    password: true,
    tls: true,
    identity: true,
    timeoutMs: true,
    attemptTimeoutMs: true,
    logger: true,
  }),
  tls: names<TlsOptions>({ ca: true, cert: true, key: true }),
  call: names<CallOptions>(call),
  // Connect itself calls the two callbacks.
  api: [...names<ApiOptions>({ ...call, headers: true }), "onHeader", "onTrailer"],
  stream: ["signal"],
  session: names<SessionOptions & CallOptions>({ ...call, ttlMs }),
  lock: names<ClientLockOptions>({ ...lock, ...call, ttlMs }),
  tryLock: names<Omit<ClientLockOptions, "timeoutMs">>({ ...lock, ttlMs }),
  sessionLock: names<LockOptions>({ ...lock, ...call }),
  sessionTryLock: names<Omit<LockOptions, "timeoutMs">>(lock),
  campaign: names<CampaignOptions>({ ...candidacy, ...call }),
  run: names<RunOptions>(candidacy),
  get: names<GetOptions>({ ...call, revision: true }),
  put: names<PutOptions>({ ...write, session: true }),
  delete: names<DeleteOptions>({ ...write, ...span }),
  range: names<RangeOptions>({ ...call, revision: true, end: true, limit: true, pageSize: true, keysOnly: true }),
  watch: names<WatchOptions>({ ...span, signal, fromRevision: true, previous: true }),
  queue: ["format"],
  job: names<JobOptions>(job),
  backoff: names<NonNullable<JobOptions["backoff"]>>({ initialMs: true, maxMs: true }),
  enqueue: names<EnqueueOptions>({ ...job, ...write }),
  work: names<WorkOptions>({ signal, ttlMs, concurrency: true, graceMs: true, claimMs: true }),
  schedule: names<ScheduleDefinition>({
    ...call,
    cron: true,
    timeZone: true,
    job: true,
    missed: true,
    noOverlap: true,
  }),
  add: names<AddOptions>({ ...call, min: true, max: true, clamp: true }),
  set: names<SetOptions>({ ...call, ifValue: true }),
  rate: names<Rate>({ tokens: true, periodMs: true, burst: true }),
  take: names<TakeOptions>({ ...call, tokens: true }),
  tryTake: names<Omit<TakeOptions, "timeoutMs">>({ signal, tokens: true }),
  register: names<RegisterOptions>({ ...instance, ...call, ttlMs, id: true, zone: true }),
  update: names<InstanceUpdate>(instance),
} satisfies Record<string, readonly string[]>;

/** Warns about options that would be ignored silently, because plain JavaScript has no type check. */
export class OptionChecker {
  readonly #warn: (message: string) => void;
  readonly #reported = new Set<string>();

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /** Warns once about each unknown option of a method. It never logs a value, which may be secret. */
  check(method: string, options: unknown, known: readonly string[]): void {
    if (options === undefined || options === null) return;
    if (typeof options !== "object" || Array.isArray(options) || options instanceof AbortSignal) {
      this.#report(`${method} ignores an argument that is not an object of options`, known);
      return;
    }
    // Inherited options apply too, as in Object.create(defaults).
    for (const name in options) {
      if (known.includes(name) || Reflect.get(options, name) === undefined) continue;
      this.#report(`${method} ignores the unknown option ${JSON.stringify(name)}`, known);
    }
  }

  /** Checks the top-level fields of a low-level request, where `guard` is a misspelling of `guards`. */
  checkRequest(method: DescMethod, request: unknown): void {
    if (method.methodKind === "client_streaming" || method.methodKind === "bidi_streaming" || isMessage(request))
      return;
    const fields = method.input.members.map((member) => member.localName);
    this.check(`the request of ${method.localName}`, request, fields);
  }

  #report(problem: string, known: readonly string[]): void {
    if (this.#reported.has(problem)) return;
    this.#reported.add(problem);
    this.#warn(`${problem}; its options are ${known.join(", ")}`);
  }
}
