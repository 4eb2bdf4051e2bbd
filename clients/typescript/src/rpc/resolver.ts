import dns, { type LookupAddress } from "node:dns";
import type { LookupFunction } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

/** How long a connection waits for a lookup if an earlier one has a result. */
const patienceMs = 10;

/** Resolves one host name. Lookups run in Node's thread pool, where the application's work can delay them. */
export class Resolver {
  #last: LookupAddress[] | undefined;
  #pending: Promise<LookupAddress[]> | undefined;

  /** For the option of `net.connect`. If the lookup is late, it yields the previous addresses. */
  readonly lookup: LookupFunction = (host, { all }, callback) => {
    this.#pending ??= this.#refresh(host).finally(() => {
      this.#pending = undefined;
    });
    Promise.race([this.#pending, ...(this.#last ? [sleep(patienceMs, this.#last)] : [])]).then(
      (found) => (all ? callback(null, found) : callback(null, found[0]?.address ?? "", found[0]?.family)),
      (error) => callback(error, []),
    );
  };

  async #refresh(host: string): Promise<LookupAddress[]> {
    this.#last = await promisify(dns.lookup)(host, { all: true, hints: dns.ADDRCONFIG });
    return this.#last;
  }
}
