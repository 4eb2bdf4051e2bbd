import { randomBytes } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { type RequestId, RequestIdSchema } from "../gen/conclave/v1/types_pb.js";

/** How far the oldest open request may hold back `done_below` before a new client ID is used. */
const maxLag = 1024;

interface Sequence {
  client: string;
  next: number;
  /** In ascending order. */
  open: Set<number>;
}

function newSequence(): Sequence {
  return { client: randomBytes(12).toString("base64url"), next: 1, open: new Set() };
}

/** Issues the request IDs that make retries idempotent. */
export class RequestIds {
  #sequence = newSequence();

  /** Returns an ID. Call `end` when its request will not be sent again. */
  begin(): { id: RequestId; end: () => void } {
    if (this.#sequence.next - this.#lowestOpen() >= maxLag) this.#sequence = newSequence();
    const { client, open } = this.#sequence;
    const doneBelow = BigInt(this.#lowestOpen());
    const sequence = this.#sequence.next++;
    open.add(sequence);
    return {
      id: create(RequestIdSchema, { client, sequence: BigInt(sequence), doneBelow }),
      end: () => open.delete(sequence),
    };
  }

  /** Makes later requests use another client ID than that of an earlier one. */
  retire(used: RequestId): void {
    if (this.#sequence.client === used.client) this.#sequence = newSequence();
  }

  #lowestOpen(): number {
    return this.#sequence.open.values().next().value ?? this.#sequence.next;
  }
}
