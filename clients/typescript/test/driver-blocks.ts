// The application code of the conformance suite's blocks; see "Blocks" in test/clients/conformance/README.md.

import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { Conclave } from "../src/index.js";

export interface BlockRequest {
  name: string;
  grant?: string;
  form?: string;
  value?: string;
  concurrency?: number;
  ttl_ms?: number;
  limit_ms?: number;
  linger_ms?: number;
  grace_ms?: number;
}

export class ApplicationError extends Error {}

type Granted = { signal: AbortSignal };

/** One `block` request. */
export class DriverBlock {
  readonly #request: BlockRequest;
  readonly #emit: (event: string) => void;
  readonly #finishers = new Set<(failure?: string) => void>();

  constructor(request: BlockRequest, emit: (event: string) => void) {
    this.#request = request;
    this.#emit = emit;
  }

  /** Makes the library's call. SIGTERM aborts its signal. */
  async run(client: Conclave, stop: AbortController): Promise<void> {
    const { name, grant, form = "plain", concurrency, ttl_ms: ttlMs, grace_ms: graceMs } = this.#request;
    const timeLimitMs = this.#request.limit_ms;
    process.on("SIGTERM", () => stop.abort());
    const options = { ttlMs, signal: stop.signal };
    const waits = form === "waiting" || form === "late";
    const code = waits ? (granted: Granted) => this.#waiting(client, granted) : this.#inForm(form);
    if (grant === "lock") await client.withLock(name, options, code);
    else if (grant === "term") await client.election(name).run(code, options);
    else if (grant === "locks") await client.withLocks([name, `${name}-2`], { ...options, timeLimitMs }, code);
    else if (grant === "partitions") await client.partitions(name, 1).run(code, options);
    else if (grant === "barrier") await client.barrier(name, 1, { onLoss: "break" }).run(code, options);
    else if (grant === "job") {
      await client.queue(name, { format: "text" }).work(code, { ...options, concurrency, graceMs, claimMs: ttlMs });
    } else throw new Error(`unknown grant ${grant}`);
  }

  finish(failure?: string): void {
    for (const finish of this.#finishers) finish(failure);
  }

  async #waiting(client: Conclave, { signal }: Granted): Promise<void> {
    try {
      await client.withLock("middle", { ttlMs: this.#request.ttl_ms }, async () => {
        this.#emit("enter");
        if (this.#request.form === "late") await once(signal, "abort");
        await this.#wait(client);
      });
    } finally {
      this.#emit("exit");
    }
  }

  async #wait(client: Conclave): Promise<void> {
    const { value, ttl_ms: ttlMs } = this.#request;
    const name = "inner";
    const succeeded = (): void => this.#emit(name);
    if (value === "lock") await client.withLock(name, { ttlMs }, succeeded);
    else if (value === "semaphore") await client.withLock(name, { ttlMs, slots: 2 }, succeeded);
    else if (value === "term") await client.election(name).campaign().then(succeeded);
    else if (value === "loop") await client.election(name).run(succeeded);
    else if (value === "worker") await client.queue(name, { format: "text" }).work(succeeded);
    else if (value === "rate") await client.rateLimit(name, { tokens: 1, periodMs: 3_600_000 }).take().then(succeeded);
    else if (value === "job") await client.queue(name).wait({ dedupId: name }).then(succeeded);
    else throw new Error(`unknown wait ${value}`);
  }

  #inForm(form: string): (granted: Granted) => unknown {
    const code = (granted: Granted): Promise<void> => this.#code(granted, form);
    async function* lazy(granted: Granted): AsyncGenerator<void> {
      yield await code(granted);
    }
    if (form === "wrapped") return (granted) => Reflect.apply(code.bind(undefined), undefined, [granted]);
    if (form === "lazy") return (granted) => lazy(granted);
    if (form === "elsewhere") return (granted) => nextTurn(granted).then(code);
    return code;
  }

  async #code({ signal }: Granted, form: string): Promise<void> {
    if (form === "busy") for (let i = 0; i < 8; i++) void readFile(this.#request.value ?? "");
    this.#emit("enter");
    if (form === "blocking") for (;;);
    const ending = await new Promise<{ failure?: string } | "signaled">((resolve) => {
      if (form !== "never") this.#finishers.add((failure) => resolve({ failure }));
      if (signal.aborted) resolve("signaled");
      signal.addEventListener("abort", () => resolve("signaled"));
    });
    if (ending === "signaled") {
      this.#emit("signaled");
      if (form === "never") await new Promise(() => {});
      if (this.#request.linger_ms) await sleep(this.#request.linger_ms);
    }
    this.#emit("exit");
    if (ending === "signaled" && form !== "swallowing") throw signal.reason;
    if (ending !== "signaled" && ending.failure) throw new ApplicationError(ending.failure);
  }
}
