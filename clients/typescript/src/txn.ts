import type { MessageInitShape } from "@bufbuild/protobuf";
import { createError, hasReason, LostError } from "./errors.js";
import {
  CompareOperator,
  type CompareSchema,
  CompareTarget,
  KVService,
  type TxnOpResponse,
  type TxnOpSchema,
} from "./gen/conclave/v1/kv_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { Job, type JobClaim } from "./job.js";
import { Entry, leaseOf, type SpanOptions, toGuards, toSpan, type WriteOptions } from "./keys.js";
import type { NewJob } from "./new-job.js";
import { checkOptions } from "./options.js";
import { marked, sending, type WithHeaders } from "./produce.js";
import { callOptions, type Rpc } from "./rpc/rpc.js";
import type { Session } from "./session.js";
import { type Fence, Tenure } from "./tenure.js";
import { checkName, invalid, toInt64 } from "./util/arguments.js";
import { type Data, toValue } from "./values.js";

/**
 * A condition on one attribute of a key, such as `{ key: "k", version: 0 }`. A missing key has version and
 * revisions 0, and fails every comparison of its value.
 */
export type Compare = SpanOptions & {
  key: string;
  /** How the stored attribute must relate to the given one. Default: `=`. */
  is?: "=" | "!=" | "<" | ">";
} & (
    | { value: Data }
    | { version: number | bigint }
    | { createRevision: number | bigint }
    | { modRevision: number | bigint }
    | { leaseId: bigint }
  );

/** An operation of a transaction. A job comes from `queue.job(data)`. */
export type Operation =
  | ({ get: string } & SpanOptions)
  | { put: string; value: Data; session?: Session }
  | ({ delete: string } & SpanOptions)
  | { enqueue: NewJob };

export type OperationResult =
  | { type: "get"; entries: Entry[] }
  | { type: "put" }
  | { type: "delete"; deleted: number }
  | { type: "enqueue"; id: bigint; duplicate: boolean };

export interface Transaction extends WriteOptions {
  compare?: readonly Compare[];
  /** Applied if all comparisons are true. */
  success?: readonly Operation[];
  /** Applied otherwise. */
  failure?: readonly Operation[];
  /**
   * Holds and terms that end in the same commit, with either branch. The transaction fails unless all are current.
   * If it fails for another reason, they are released separately.
   */
  release?: readonly Tenure[];
  /**
   * A job that is acked together with `success`, which so takes effect exactly once. Its result is what `setResult`
   * has set. It guards both branches. If a comparison is false, it stays claimed, and ends as usual with its handler.
   */
  ack?: Job<unknown>;
}

export interface TransactionResult {
  /** Whether all comparisons were true. */
  succeeded: boolean;
  revision: bigint;
  /** One for each operation that was applied. */
  results: OperationResult[];
}

const operators = {
  "=": CompareOperator.EQUAL,
  "!=": CompareOperator.NOT_EQUAL,
  "<": CompareOperator.LESS,
  ">": CompareOperator.GREATER,
};

const targets = {
  value: CompareTarget.VALUE,
  version: CompareTarget.VERSION,
  createRevision: CompareTarget.CREATE_REVISION,
  modRevision: CompareTarget.MOD_REVISION,
  leaseId: CompareTarget.LEASE,
};

const fields = ["compare", "success", "failure", "release", "ack", "guard", "guards", "signal", "timeoutMs"];
const compareFields = ["key", "is", "prefix", "end", ...Object.keys(targets)];
const operationFields = {
  get: ["get", "prefix", "end"],
  delete: ["delete", "prefix", "end"],
  enqueue: ["enqueue"],
  put: ["put", "value", "session"],
};

export function txn(rpc: Rpc, transaction: Transaction): Promise<TransactionResult> {
  // The jobs of `success` come first.
  const inSuccess = (position: number): boolean =>
    position < (transaction.success ?? []).filter((operation) => "enqueue" in operation).length;
  const send = (withHeaders: WithHeaders): Promise<TransactionResult> => commit(rpc, transaction, withHeaders);
  return sending(rpc, send, ({ succeeded }, position) => succeeded === inSuccess(position));
}

async function commit(rpc: Rpc, transaction: Transaction, withHeaders: WithHeaders): Promise<TransactionResult> {
  // A misspelled field would make the transaction unconditional.
  const unknown = Object.keys(transaction).find((field) => !fields.includes(field));
  if (unknown) throw invalid(`a transaction has no field "${unknown}"; it has ${fields.join(", ")}`);
  for (const compare of transaction.compare ?? []) checkOptions("a comparison", compare, compareFields);
  for (const operation of [transaction.success ?? [], transaction.failure ?? []].flat()) {
    const [kind, known] = Object.entries(operationFields).find(([name]) => name in operation) ?? [];
    if (known) checkOptions(`a transaction's ${kind}`, operation, known);
  }
  const { release = [] } = transaction;
  const ends = release.map(toRelease);
  const branch = (operations: readonly Operation[] = []): MessageInitShape<typeof TxnOpSchema>[] => [
    ...operations.map((operation) => toOperation(operation, withHeaders)),
    ...ends,
  ];
  const request = {
    guards: toGuards(transaction),
    compares: transaction.compare?.map(toCompare),
    success: branch(transaction.success),
    failure: branch(transaction.failure),
  };
  const claim = "ack" in transaction ? addAck(request, transaction.ack as Job<unknown>) : undefined;
  // The signals of what it releases abort before the request is sent.
  const signal = release.some((tenure) => tenure.signal === transaction.signal) ? undefined : transaction.signal;
  const endAck = claim?.beginAck?.();
  let acked = false;
  try {
    const { succeeded, revision, responses } = await releasing(release, () =>
      rpc.call(KVService.method.txn, request, { ...callOptions(transaction), signal }),
    );
    acked = succeeded;
    const own = (succeeded ? transaction.success : transaction.failure)?.length ?? 0;
    return { succeeded, revision, results: responses.slice(0, own).map(toResult) };
  } finally {
    endAck?.(acked);
  }
}

function addAck(
  request: { guards: Fence["guard"][]; success: MessageInitShape<typeof TxnOpSchema>[] },
  job: Job<unknown>,
): JobClaim {
  const claim = Job.claimOf(job);
  const result = claim.result === undefined ? undefined : toValue(claim.result);
  request.guards.push(...toGuards({ guard: job }));
  request.success.push({
    op: { case: "ackJob", value: { queue: job.queue, jobId: job.id, receipt: job.token, result } },
  });
  return claim;
}

/** Ends holds and terms in this process, and then commits their release. */
async function releasing<T>(tenures: readonly Tenure[], commit: () => Promise<T>): Promise<T> {
  let settle!: (released: boolean) => void;
  const released = new Promise<boolean>((resolve) => {
    settle = resolve;
  });
  const ends = tenures.map((tenure) => tenure.releaseUnless(released));
  try {
    const response = await commit();
    settle(true);
    return response;
  } catch (error) {
    // A term that was lost and has no successor.
    throw hasReason(error, "NO_LEADER") ? new LostError(error.reason, error.message, { info: error.info }) : error;
  } finally {
    settle(false);
    await Promise.all(ends);
  }
}

function toRelease(tenure: Tenure): MessageInitShape<typeof TxnOpSchema> {
  if (!(tenure instanceof Tenure)) throw invalid("release must be a list of holds and terms");
  if (!tenure.held) void tenure.releaseUnless(Promise.resolve(true)); // the application has given it up
  tenure.check();
  const { kind, name, token, slot } = tenure.fencing.key;
  if (kind === Lost_Kind.ELECTION) return { op: { case: "resign", value: { name, term: token } } };
  return { op: { case: "releaseLocks", value: { holds: [{ name, slot, token }] } } };
}

function toCompare(compare: Compare): MessageInitShape<typeof CompareSchema> {
  const names = Object.keys(targets) as (keyof typeof targets)[];
  const [name, ...others] = names.filter((candidate) => candidate in compare);
  if (!name || others.length > 0) throw invalid(`a comparison needs exactly one of ${names.join(", ")}`);
  const operator = operators[compare.is ?? "="];
  if (!operator) throw invalid(`the operator of a comparison must be one of ${Object.keys(operators).join(" ")}`);
  const operand =
    "value" in compare ? { value: toValue(compare.value) } : { number: toInt64(name, Reflect.get(compare, name)) };
  return { span: toSpan(compare.key, compare), target: targets[name], operator, ...operand };
}

function toOperation(operation: Operation, withHeaders: WithHeaders): MessageInitShape<typeof TxnOpSchema> {
  if ("get" in operation) return { op: { case: "range", value: { span: toSpan(operation.get, operation) } } };
  if ("delete" in operation) return { op: { case: "delete", value: { span: toSpan(operation.delete, operation) } } };
  if ("enqueue" in operation) return { op: { case: "enqueue", value: marked(withHeaders(operation.enqueue)) } };
  if (!("put" in operation)) throw invalid("an operation needs one of get, put, delete and enqueue");
  const key = checkName("the key", operation.put);
  return { op: { case: "put", value: { key, value: toValue(operation.value), leaseId: leaseOf(operation.session) } } };
}

function toResult({ response }: TxnOpResponse): OperationResult {
  switch (response.case) {
    case "range":
      if (response.value.more) {
        throw createError("TOO_LARGE", "the transaction was applied, but a get exceeds the response size; use range");
      }
      return { type: "get", entries: response.value.kvs.map((kv) => new Entry(kv)) };
    case "put":
      return { type: "put" };
    case "delete":
      return { type: "delete", deleted: Number(response.value.deleted) };
    case "enqueue":
      return { type: "enqueue", id: response.value.jobId, duplicate: response.value.duplicate };
    default:
      throw createError("INTERNAL", `the transaction has an unexpected result: ${response.case}`);
  }
}
