/// <reference lib="esnext.disposable" preserve="true" />

export type { ApiClient, ApiOptions } from "./api.js";
export type { Balancer, BalancerOptions, PickOptions } from "./balancer.js";
export type { Barrier, BarrierOptions, EnterOptions, Round } from "./barrier.js";
export { type ClientLockOptions, Conclave, type LocksCallback, type LocksOptions } from "./client.js";
export type { QueueFormat } from "./codecs.js";
export type { ClientOptions, Logger } from "./config.js";
export type { AddOptions, Counter, CounterWaitOptions, DeleteCountersOptions, SetOptions } from "./counter.js";
export type { Instance, Status } from "./discovery.js";
export type { CampaignOptions, Election, HandOverOptions, Leader, RunOptions, Term } from "./election.js";
export {
  AuthError,
  BusyError,
  ConclaveError,
  hasReason,
  InvalidArgumentError,
  LostAfterBlockError,
  LostError,
  OutcomeUnknownError,
  type Reason,
  StaleFenceError,
  UnavailableError,
} from "./errors.js";
export type { JobDetails, JobEnd, JobInfo, JobSelector, JobStateName, WaitOptions } from "./follow.js";
export type { Check, CheckFunction } from "./health.js";
export { Bury, type Job, type JobHandler, Later } from "./job.js";
export type {
  DeleteOptions,
  Entry,
  GetOptions,
  PutOptions,
  RangeOptions,
  Snapshot,
  SpanOptions,
  WriteOptions,
} from "./keys.js";
export type { Hold, Holds, LockCallback, LockOptions } from "./lock.js";
export type { BreakOptions, LockHolder, LockInfo } from "./lock-admin.js";
export type { JobHeaders, JobOptions, NewJob } from "./new-job.js";
export type {
  Observation,
  ObservedJob,
  ObservedKind,
  ObservedOperation,
  ObservedOutcome,
  Observer,
} from "./observer.js";
export type { Ownership, PartitionOwner } from "./partition-owners.js";
export type { Partitions, PartitionsOptions, PartitionsRunOptions } from "./partitions.js";
export { type Enqueued, PartlyEnqueuedError } from "./produce.js";
export type { CancelOptions, EnqueueOptions, Queue, QueueStats } from "./queue.js";
export type { KickOptions } from "./queue-admin.js";
export type { Lane, PauseOptions, PolicyOptions, QueueFlow } from "./queue-flow.js";
export type { Rate, RateLimit, TakeOptions } from "./rate.js";
export type { InstanceUpdate, RegisterOptions, Registration } from "./registration.js";
export type { CallOptions } from "./rpc/rpc.js";
export type { TlsOptions } from "./rpc/tls.js";
export type { Schedule, ScheduleDefinition, ScheduleInfo } from "./schedule.js";
export type { Session, SessionOptions } from "./session.js";
export type { Partition, Share } from "./share.js";
export type { SqlConnection, SqlDatabase, SqlOrm } from "./sql/connection.js";
export { FenceOriginError, SqlFence, type SqlFenceOptions } from "./sql/fence.js";
export { type OutboxJobOptions, SqlOutbox, type SqlOutboxOptions } from "./sql/outbox.js";
export type { Fence } from "./tenure.js";
export type { Compare, Operation, OperationResult, Transaction, TransactionResult } from "./txn.js";
export type { Data } from "./values.js";
export type { View, ViewOptions } from "./view.js";
export type { ViewState } from "./view-state.js";
export type { Watch, WatchEvent, WatchOptions } from "./watch.js";
export type { WorkOptions } from "./worker.js";
