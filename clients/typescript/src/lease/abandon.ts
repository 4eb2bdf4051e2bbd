import { messageOf, UnavailableError } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import type { Rpc } from "../rpc/rpc.js";
import { pause } from "../util/abort.js";

/** How long one call may take. Between two calls, the process can exit. */
const callMs = 3000;
const pauseMs = 25;

/**
 * Ends the locks, terms and partitions of a session as its expiry would. No code may run under it any more. It retries
 * until the client is closed, and never rejects.
 */
export async function abandon(rpc: Rpc, leaseId: bigint): Promise<void> {
  while (!rpc.closing.aborted) {
    try {
      await rpc.call(LeaseService.method.abandonLease, { leaseId }, { timeoutMs: callMs });
      return;
    } catch (error) {
      if (!(error instanceof UnavailableError))
        return rpc.log.debug(`the grants of session ${leaseId} end when it expires: ${messageOf(error)}`);
    }
    await pause(pauseMs, { signal: rpc.closing, background: true });
  }
}
