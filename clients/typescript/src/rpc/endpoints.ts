import type { Transport } from "@connectrpc/connect";
import { createTransport } from "@connectrpc/connect/protocol-connect";
import { Scope } from "../util/abort.js";
import { Channel } from "./channel.js";
import { Connections, maxMessageBytes, type StreamKind, type Traffic } from "./http.js";
import { Quota } from "./quota.js";
import type { TlsSource } from "./tls.js";

/** The minimum time between two moves to a leader. */
const followIntervalMs = 1000;
/** How long a node that has failed is not followed: it may lead, yet be unreachable from here. */
const distrustMs = 30_000;

/** One node of the cluster. */
export class Endpoint {
  readonly url: string;
  /** @internal For streams. */
  readonly transport: Transport;
  /** @internal For streams that do not keep the process alive. */
  readonly background: Transport;
  /** @internal For presence streams. */
  readonly presence: Transport;
  readonly connections: Connections;
  readonly channels: Record<Traffic, Channel>;
  /** The limits of calls over plain HTTP. Waits and streams do not count. */
  readonly quotas = { calls: new Quota(64), renewals: new Quota(64) };
  failedAt = -Infinity;
  /** When it last served a call over plain HTTP. */
  servedAt = -Infinity;
  /** When a request for a presence stream timed out, unless a later one had a response. */
  silentAt = -Infinity;
  #stay = new Scope();
  #reconnectedAt = -Infinity;
  #renewalsReconnectedAt = -Infinity;

  constructor(url: string, tls: TlsSource | undefined) {
    this.url = url;
    this.connections = new Connections(url, tls);
    const calls = new Channel(this.connections, () => this.leave());
    this.channels = { calls, renewals: new Channel(this.connections) };
    this.transport = this.#createTransport("foreground");
    this.background = this.#createTransport("background");
    this.presence = this.#createTransport("presence");
  }

  /** Aborts when the client moves to another node or connection. Waits and streams then move too. */
  get left(): Scope {
    return this.#stay;
  }

  leave(): void {
    const stay = this.#stay;
    this.#stay = new Scope();
    stay.abort();
  }

  /**
   * Replaces the connections after a silence that `began` at a time, unless that has been done since. One endpoint can
   * stand for several nodes.
   */
  reconnect(began: number): void {
    if (this.#reconnectedAt > began) return;
    this.#reconnectedAt = performance.now();
    for (const channel of Object.values(this.channels)) channel.replace();
    this.connections.closeIdle();
    this.leave();
  }

  /** Like `reconnect`, but only for renewals. */
  reconnectRenewals(began: number): void {
    if (this.#renewalsReconnectedAt > began) return;
    this.#renewalsReconnectedAt = performance.now();
    this.channels.renewals.replace();
    this.connections.closeIdle();
  }

  #createTransport(kind: StreamKind): Transport {
    return createTransport({
      baseUrl: this.connections.baseUrl,
      httpClient: (request) => this.connections.stream(request, kind),
      useBinaryFormat: true,
      interceptors: [],
      acceptCompression: [],
      sendCompression: null,
      compressMinBytes: 0,
      readMaxBytes: maxMessageBytes,
      writeMaxBytes: maxMessageBytes,
    });
  }
}

/** The configured nodes. All calls go to the current one, until it fails or names another as the leader. */
export class Endpoints {
  readonly all: readonly Endpoint[];
  #index: number;
  #followedAt = -Infinity;

  constructor(urls: string[], tls: TlsSource | undefined) {
    this.all = urls.map((url) => new Endpoint(url, tls));
    this.#index = Math.floor(Math.random() * urls.length);
  }

  get current(): Endpoint {
    return this.all[this.#index] as Endpoint;
  }

  after(node: Endpoint): Endpoint {
    return this.all[(this.all.indexOf(node) + 1) % this.all.length] as Endpoint;
  }

  /** Moves to the next node, unless another call has already left the failed one. */
  failOver(failed: Endpoint): void {
    failed.failedAt = performance.now();
    if (failed === this.current) this.#moveTo((this.#index + 1) % this.all.length);
  }

  /** Moves to the leader if one of its URLs is configured. */
  follow(from: Endpoint, urls: string[]): void {
    if (urls.length === 0) return;
    const now = performance.now();
    if (from !== this.current || now - this.#followedAt < followIntervalMs) return;
    this.#followedAt = now;
    const index = this.all.findIndex((node) => urls.includes(node.url) && now - node.failedAt > distrustMs);
    if (index >= 0) this.#moveTo(index);
  }

  close(): void {
    for (const { channels, connections } of this.all) {
      for (const each of [channels.calls, channels.renewals, connections]) each.close();
    }
  }

  #moveTo(index: number): void {
    const previous = this.current;
    this.#index = index;
    if (previous !== this.current) previous.leave();
  }
}
