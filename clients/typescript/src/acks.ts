import type { Claim } from "./claim.js";
import type { Turns } from "./turns.js";

/** How many acks fit in a transaction beside a claim. */
const maxAcks = 127;

/** What acks need of their worker. */
export interface AckSender {
  /** Acks jobs of one session. It never rejects. */
  send(done: Claim[]): Promise<void>;
  /** Reports whether so many acks may wait for further ones, while a request is open. */
  mayGather(acks: number): boolean;
  onSent(): void;
}

/** Combines the acks of handlers that finish together into one request. */
export class Acks {
  /** The number of open requests. */
  open = 0;
  readonly #turns: Turns;
  readonly #sender: AckSender;
  readonly #unsent: Claim[] = [];
  #scheduled = false;

  constructor(turns: Turns, sender: AckSender) {
    this.#turns = turns;
    this.#sender = sender;
  }

  get unsent(): number {
    return this.#unsent.length;
  }

  /** Records a finished job. Call `flush` once its slot is free. */
  add(claim: Claim): void {
    if (this.#unsent[0] && this.#unsent[0].lease !== claim.lease) void this.#send(this.#unsent.splice(0));
    this.#unsent.push(claim);
  }

  /** Sends the ack that was added last in a request of its own. */
  sendLast(): void {
    void this.#send(this.#unsent.splice(-1));
  }

  /** Sends the acks if they fill a request, and otherwise when no further handler is about to start. */
  flush(): void {
    if (this.unsent === maxAcks) void this.#send(this.#unsent.splice(0));
    else if (this.unsent > 0 && !this.#scheduled) void this.#sendAfterLull();
  }

  async #sendAfterLull(): Promise<void> {
    this.#scheduled = true;
    await this.#turns.lull();
    this.#scheduled = false;
    if (this.unsent === 0 || (this.open > 0 && this.#sender.mayGather(this.unsent))) return;
    void this.#send(this.#unsent.splice(0));
  }

  async #send(done: Claim[]): Promise<void> {
    this.open++;
    await this.#sender.send(done);
    this.open--;
    this.#sender.onSent();
    this.flush();
  }
}
