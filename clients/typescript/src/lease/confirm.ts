import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { createError } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import type { Lost } from "../gen/conclave/v1/types_pb.js";
import type { Limits, Rpc } from "../rpc/rpc.js";
import { pause } from "../util/abort.js";
import { slackMs } from "./deadline.js";
import { type Grant, type GrantKey, type Grants, logLoss, lossError } from "./grants.js";

/** How many grants one request can check. */
export const maxChecked = 1000;
/** How long to wait for the loss stream, which knows why a grant was broken. */
const explanationMs = 100;

/** What confirming grants needs of a lease. */
export interface Confirmable {
  readonly rpc: Rpc;
  readonly id: bigint;
  readonly ttlMs: number;
  readonly grants: Grants;
  readonly listening: boolean;
  call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    options?: Limits,
  ): Promise<MessageShape<O>>;
}

/** Checks grants with linearizable reads. If it resolves, each was held after the call began, or has ended here. */
export async function confirm(lease: Confirmable, grants: Grant[], options: Limits = {}): Promise<void> {
  for (let start = 0; start < grants.length; start += maxChecked) {
    const check = grants.slice(start, start + maxChecked).map((grant) => grant.key);
    const { checked } = await lease.call(LeaseService.method.getLease, { leaseId: lease.id, check }, options);
    if (!checked) throw createError("INTERNAL", "the response has no result of the grant check");
    await endLost(lease, checked.lost);
  }
}

/** Reports whether the server confirms that the session does not have a grant. It never rejects. */
export function isLost(lease: Confirmable, key: GrantKey): Promise<boolean> {
  return lease.call(LeaseService.method.getLease, { leaseId: lease.id, check: [key] }).then(
    ({ checked }) => Boolean(checked?.lost.length),
    () => false,
  );
}

/** Ends the grants that a check has found lost. */
export async function endLost(lease: Confirmable, losses: Lost[]): Promise<void> {
  await Promise.all(
    losses.map(async (lost) => {
      const grant = lease.grants.find(lost);
      if (!grant || grant.acked) return; // released in the meantime
      if (lease.listening && !lost.reason) {
        await pause(Math.min(explanationMs, slackMs(lease.ttlMs)), { signal: grant.lifetime });
      }
      if (grant.lifetime.aborted) return;
      const loss = lossError(lost);
      grant.report(() => {
        grant.end(loss);
        logLoss(lease.rpc.log, loss);
      });
    }),
  );
}
