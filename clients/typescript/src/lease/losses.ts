import { hasReason, messageOf } from "../errors.js";
import { LeaseService } from "../gen/conclave/v1/lease_pb.js";
import { type Lost, Lost_Kind } from "../gen/conclave/v1/types_pb.js";
import { follow } from "../rpc/stream.js";
import { pause } from "../util/abort.js";
import { Backoff } from "../util/backoff.js";
import { confirm } from "./confirm.js";
import { logLoss, lossError } from "./grants.js";
import type { Keeper, Renewable } from "./keeper.js";

/** What the loss stream needs of its lease. */
export interface Watchable extends Renewable {
  readonly keeper: Keeper;
  listening: boolean;
}

/** Reports losses sooner than the next renewal would, and with their reason. It never rejects. */
export async function watchLosses(lease: Watchable): Promise<void> {
  const { rpc } = lease;
  const options = { signal: lease.lifetime, background: true };
  const ended = (): boolean => lease.lifetime.aborted || rpc.closing.aborted;
  for (const backoff = new Backoff(); !ended(); await pause(backoff.next(), options)) {
    try {
      const stream = follow(rpc, LeaseService.method.watchLease, () => ({ leaseId: lease.id }), options);
      for await (const { message, first } of stream) {
        lease.listening = true;
        if (first) void findMissedLosses(lease);
        reportLosses(lease, message.lost);
      }
    } catch (error) {
      lease.listening = false;
      if (ended()) return;
      if (hasReason(error, "LEASE_NOT_FOUND", "NAMESPACE_NOT_FOUND")) void lease.keeper.renew();
      const message = `session ${lease.id}: the loss stream failed; renewals detect losses until it reopens`;
      rpc.log[backoff.failures === 5 ? "warn" : "debug"](`${message}: ${messageOf(error)}`);
    }
  }
}

/** Ends the grants in a message of a stream. */
export function reportLosses(lease: Watchable, losses: Lost[]): void {
  // The end of the session is last, and explains the other losses.
  for (const lost of losses.toReversed()) report(lease, lost);
}

function report(lease: Watchable, lost: Lost): void {
  const loss = lossError(lost);
  if (lost.kind === Lost_Kind.UNSPECIFIED) {
    lease.lose(loss);
    return;
  }
  const held = lease.grants.find(lost) !== undefined;
  lease.grants.lose(lost, loss);
  if (held) logLoss(lease.rpc.log, loss);
}

/** Checks for the losses that happened while the stream was closed. */
export async function findMissedLosses(lease: Watchable): Promise<void> {
  try {
    await confirm(lease, lease.grants.list(), { timeoutMs: lease.ttlMs / 3 });
  } catch (error) {
    if (!lease.alive) return;
    lease.rpc.log.debug(`session ${lease.id}: checking the grants is left to the next renewal: ${messageOf(error)}`);
  }
}
