import { type DescMethod, isMessage } from "@bufbuild/protobuf";
import { invalid } from "./util/arguments.js";

function names<Name extends string>(all: Record<Name, true>): readonly Name[] {
  return Object.keys(all) as Name[];
}

const signal = true;
const session = { ttlMs: true, releaseOnDisconnectMs: true } as const;
const call = { signal, timeoutMs: true } as const;
const write = { ...call, guard: true, guards: true } as const;
const span = { prefix: true, end: true } as const;
const lock = {
  signal,
  shared: true,
  slots: true,
  lockDelayMs: true,
  timeLimitMs: true,
  purpose: true,
  keeps: true,
} as const;
const candidacy = { signal, ...session, value: true, priority: true, timeLimitMs: true } as const;
const instance = { status: true, weight: true, metadata: true } as const;
const job = {
  priority: true,
  delayMs: true,
  group: true,
  lane: true,
  jobTimeoutMs: true,
  dedupId: true,
  maxAttempts: true,
  backoff: true,
  retainMs: true,
  headers: true,
} as const;

/** The options of each kind of call. test/option-types.ts checks each list against its type. */
export const knownOptions = {
  client: names({
    endpoints: true,
    namespace: true,
    user: true,
    password: true,
    idTokenFile: true,
    tls: true,
    identity: true,
    timeoutMs: true,
    attemptTimeoutMs: true,
    logger: true,
    jobHeaders: true,
    observer: true,
    exitOnLoss: true,
    releaseOnDisconnectMs: true,
  }),
  tls: names({ ca: true, cert: true, key: true }),
  call: names(call),
  // Connect itself calls the two callbacks.
  api: names({ ...call, headers: true, onHeader: true, onTrailer: true }),
  stream: names({ signal }),
  session: names({ ...call, ...session }),
  lock: names({ ...lock, ...call, ...session }),
  tryLock: names({ ...lock, ...session }),
  sessionLock: names({ ...lock, ...call }),
  sessionTryLock: names(lock),
  campaign: names({ ...candidacy, ...call }),
  run: names(candidacy),
  locks: names({ ...call, ...session, lockDelayMs: true, timeLimitMs: true, purpose: true, keeps: true }),
  break: names({ ...call, token: true, now: true }),
  handOver: names({ ...call, to: true, reason: true }),
  barrier: names({ onLoss: true }),
  enter: names({ ...call, ...session }),
  partitions: names({ weight: true, value: true }),
  partitionsRun: names({ signal, ...session }),
  view: names({ ...call, parse: true }),
  kick: names({ ...call, ids: true, state: true }),
  deleteCounters: names({ ...call, prefix: true, force: true }),
  get: names({ ...call, revision: true }),
  put: names({ ...write, session: true }),
  delete: names({ ...write, ...span }),
  range: names({ ...call, revision: true, end: true, limit: true, pageSize: true, keysOnly: true }),
  watch: names({ ...span, signal, fromRevision: true, previous: true }),
  queue: names({ format: true }),
  job: names(job),
  backoff: names({ initialMs: true, maxMs: true }),
  enqueue: names({ ...job, ...write }),
  policy: names({
    ...call,
    maxRunning: true,
    maxRunningPerLane: true,
    rate: true,
    jobTimeoutMs: true,
    retainDoneMs: true,
    expireDeadMs: true,
  }),
  write: names(write),
  wait: names({ ...call, expect: true }),
  cancel: names({ ...call, reason: true }),
  pause: names({ ...call, reason: true, durationMs: true }),
  outbox: names({ jobHeaders: true, observer: true }),
  outboxJob: names({ ...job, format: true }),
  work: names({ signal, ...session, concurrency: true, graceMs: true, claimMs: true, storeResult: true }),
  schedule: names({
    ...call,
    cron: true,
    timeZone: true,
    job: true,
    missed: true,
    noOverlap: true,
  }),
  add: names({ ...call, min: true, max: true, clamp: true }),
  set: names({ ...call, ifValue: true }),
  rate: names({ tokens: true, periodMs: true, burst: true }),
  take: names({ ...call, tokens: true }),
  tryTake: names({ signal, tokens: true }),
  register: names({
    ...instance,
    ...call,
    ...session,
    id: true,
    zone: true,
    check: true,
    checkEveryMs: true,
    checkCa: true,
    background: true,
  }),
  balancer: names({ zone: true, where: true }),
  pick: names({ signal, exclude: true }),
  update: names(instance),
} satisfies Record<string, readonly string[]>;

/** What users of other libraries, such as BullMQ, guess. */
const synonyms = new Map([
  ["jobId", "dedupId"],
  ["attempts", "maxAttempts"],
]);

/** Rejects unknown options, because plain JavaScript has no type check. It never shows a value, which may be secret. */
export function checkOptions(method: string, options: unknown, known: readonly string[]): void {
  if (options === undefined || options === null) return;
  const reject = (problem: string): never => {
    throw invalid(`${method} ${problem}; its options are ${known.join(", ")}`);
  };
  if (typeof options !== "object" || Array.isArray(options) || options instanceof AbortSignal)
    reject("takes an object of options");
  // Inherited options apply too, as in Object.create(defaults).
  for (const name in options) {
    if (known.includes(name) || Reflect.get(options, name) === undefined) continue;
    const meant = synonyms.get(name) ?? `${name}Ms`;
    reject(`has no option ${JSON.stringify(name)}${known.includes(meant) ? `; use ${meant}` : ""}`);
  }
}

/** Checks the top-level fields of a low-level request, where `guard` is a misspelling of `guards`. */
export function checkRequest(method: DescMethod, request: unknown): void {
  if (method.methodKind === "client_streaming" || method.methodKind === "bidi_streaming" || isMessage(request)) return;
  const fields = method.input.members.map((member) => member.localName);
  checkOptions(`the request of ${method.localName}`, request, fields);
}
