import { createError } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import type { Lost } from "../gen/conclave/v1/types_pb.js";
import type { Limits } from "../rpc/rpc.js";
import { pause } from "../util/abort.js";
import { slackMs } from "./deadline.js";
import { type Grant, lossError } from "./grants.js";
import type { Lease } from "./lease.js";

/** How many grants one request can check. */
export const maxChecked = 1000;
/** How long to wait for the loss stream, which knows why a grant was broken. */
const explanationMs = 100;

/** Checks grants with linearizable reads. If it resolves, each was held after the call began, or has ended here. */
export async function confirm(lease: Lease, grants: Grant[], options: Limits = {}): Promise<void> {
  for (let start = 0; start < grants.length; start += maxChecked) {
    const check = grants.slice(start, start + maxChecked).map((grant) => grant.key);
    const { checked } = await lease.call(LeaseService.method.getLease, { leaseId: lease.id, check }, options);
    if (!checked) throw createError("UNIMPLEMENTED", "the node cannot confirm grants; upgrade it to 0.3.0 or later");
    await endLost(lease, checked.lost);
  }
}

/** Ends the grants that a check has found lost. */
export async function endLost(lease: Lease, losses: Lost[]): Promise<void> {
  await Promise.all(
    losses.map(async (lost) => {
      const grant = lease.grants.find(lost);
      if (!grant) return; // released in the meantime
      if (lease.listening && !lost.reason) {
        await pause(Math.min(explanationMs, slackMs(lease.ttlMs)), { signal: grant.lifetime });
      }
      if (grant.lifetime.aborted) return;
      const loss = lossError(lost);
      grant.end(loss);
      lease.rpc.log.warn(loss.message);
    }),
  );
}
