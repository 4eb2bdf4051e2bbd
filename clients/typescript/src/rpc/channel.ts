import type { DescMethod } from "@bufbuild/protobuf";
import { onAbort } from "../util/abort.js";
import { inBackground } from "../util/background.js";
import { type Connections, NotUpgraded, type Traffic } from "./http.js";
import { Pipeline } from "./pipeline.js";

/** How many pipelines may stay open for earlier requests. Then the oldest closes, and its requests are sent again. */
const maxPipelines = 8;
/** How long plain HTTP is used after a proxy has declined an upgrade, and after an upgrade has failed. */
const declinedMs = 30_000;
const failedMs = 1000;

/** A session needs these to stay alive and to learn of losses. A renewal may need a new token first. */
const renewals = new Set(["GrantLease", "RenewLease", "GetLease", "WatchLease", "ExtendClaim", "Login"]);

export function trafficOf(method: DescMethod): Traffic {
  return renewals.has(method.name) ? "renewals" : "calls";
}

/** The pipelines to one node for one kind of traffic. Only the newest takes requests. */
export class Channel {
  /** False if the last upgrade has only failed, which passes. */
  declined = true;
  readonly #connections: Connections;
  readonly #onRestored: (() => void) | undefined;
  readonly #open = new Set<Pipeline>();
  #current: Pipeline | undefined;
  /** The token with which the current pipeline was opened. */
  #authorization: string | undefined;
  #plainUntil = 0;
  #closed = false;

  /** `onRestored` is called when pipelines work again after plain HTTP was used. */
  constructor(connections: Connections, onRestored?: () => void) {
    this.#onRestored = onRestored;
    this.#connections = connections;
  }

  /** Returns the pipeline for a request with a token's headers, or undefined if it must use plain HTTP. */
  pipeline(token: Record<string, string> | undefined): Pipeline | undefined {
    if (this.#current?.usable && this.#authorization === token?.authorization) return this.#current;
    if (this.#closed || performance.now() < this.#plainUntil) return undefined;
    this.#current?.retire();
    const [oldest] = this.#open;
    if (this.#open.size === maxPipelines) oldest?.close();
    const pipeline = inBackground(
      () => new Pipeline((signal, onSocket) => this.#connections.upgrade(token, signal, onSocket)),
    );
    this.#open.add(pipeline);
    onAbort(pipeline.closed, () => {
      const { reason } = pipeline.closed;
      this.#open.delete(pipeline);
      if (!(reason instanceof NotUpgraded)) return;
      this.declined = reason.lasts;
      this.#plainUntil = performance.now() + (reason.lasts ? declinedMs : failedMs);
    });
    onAbort(pipeline.greeted, () => {
      if (this.#plainUntil === 0) return;
      this.#plainUntil = 0;
      this.#onRestored?.();
    });
    this.#current = pipeline;
    this.#authorization = token?.authorization;
    return pipeline;
  }

  /** Gives later requests a new connection. */
  replace(): void {
    this.#current?.retire();
  }

  close(): void {
    this.#closed = true;
    for (const pipeline of this.#open) pipeline.close();
  }
}
