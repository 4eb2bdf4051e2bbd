// This file compiles only if each list in knownOptions has exactly the options of its type.

import type {
  AddOptions,
  ApiOptions,
  BalancerOptions,
  BarrierOptions,
  BreakOptions,
  CallOptions,
  CampaignOptions,
  CancelOptions,
  ClientLockOptions,
  ClientOptions,
  Conclave,
  DeleteCountersOptions,
  DeleteOptions,
  EnqueueOptions,
  EnterOptions,
  GetOptions,
  HandOverOptions,
  InstanceUpdate,
  JobOptions,
  KickOptions,
  LockOptions,
  LocksOptions,
  OutboxJobOptions,
  PartitionsOptions,
  PartitionsRunOptions,
  PauseOptions,
  PickOptions,
  PolicyOptions,
  PutOptions,
  QueueFormat,
  RangeOptions,
  Rate,
  RegisterOptions,
  RunOptions,
  ScheduleDefinition,
  SessionOptions,
  SetOptions,
  SqlOutboxOptions,
  TakeOptions,
  TlsOptions,
  ViewOptions,
  WaitOptions,
  WatchOptions,
  WorkOptions,
  WriteOptions,
} from "../src/index.js";
import type { knownOptions } from "../src/options.js";

interface Types {
  client: ClientOptions;
  tls: TlsOptions;
  call: CallOptions;
  api: ApiOptions & Record<"onHeader" | "onTrailer", unknown>;
  session: SessionOptions & CallOptions;
  lock: ClientLockOptions;
  tryLock: Omit<ClientLockOptions, "timeoutMs">;
  sessionLock: LockOptions;
  sessionTryLock: Omit<LockOptions, "timeoutMs">;
  campaign: CampaignOptions;
  run: RunOptions;
  locks: LocksOptions;
  break: BreakOptions;
  handOver: HandOverOptions;
  barrier: BarrierOptions;
  enter: EnterOptions;
  partitions: PartitionsOptions;
  partitionsRun: PartitionsRunOptions;
  view: ViewOptions<unknown>;
  kick: KickOptions;
  deleteCounters: DeleteCountersOptions;
  get: GetOptions;
  put: PutOptions;
  delete: DeleteOptions;
  range: RangeOptions;
  watch: WatchOptions;
  job: JobOptions;
  backoff: NonNullable<JobOptions["backoff"]>;
  enqueue: EnqueueOptions;
  outbox: SqlOutboxOptions;
  outboxJob: OutboxJobOptions;
  policy: PolicyOptions;
  pause: PauseOptions;
  work: WorkOptions;
  wait: WaitOptions;
  write: WriteOptions;
  cancel: CancelOptions;
  schedule: ScheduleDefinition;
  add: AddOptions;
  set: SetOptions;
  rate: Rate;
  take: TakeOptions;
  tryTake: Omit<TakeOptions, "timeoutMs">;
  register: RegisterOptions;
  balancer: BalancerOptions;
  pick: PickOptions;
  update: InstanceUpdate;
  stream: NonNullable<Parameters<Conclave["watchInstances"]>[1]>;
  queue: { format?: QueueFormat };
}

type Kind = keyof typeof knownOptions;
type Listed = { [K in Kind]: `${K}.${(typeof knownOptions)[K][number]}` }[Kind];
type Declared = { [K in Kind]: `${K}.${keyof Types[K] & string}` }[Kind];
type None<Names extends never> = Names;

export type Missing = None<Exclude<Declared, Listed>>;
export type Extra = None<Exclude<Listed, Declared>>;
