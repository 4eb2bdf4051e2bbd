import type { Socket } from "node:net";
import { ConnectError } from "@connectrpc/connect";
import { createError } from "../errors.js";
import { ErrorInfoSchema, ErrorReason } from "../gen/conclave/v1/errors_pb.js";
import {
  type Call,
  type CallError,
  type PipelineResponse,
  Procedure,
  type Reply,
} from "../gen/conclave/v1/pipeline_pb.js";
import { Scope } from "../util/abort.js";
import { Failure } from "./failure.js";
import { FrameReader, toFrame } from "./frames.js";
import { NetworkError, NotUpgraded } from "./http.js";

/** The size of a frame, which is below the node's limits. */
const maxFrameCalls = 2048;
const maxFrameBytes = 1 << 20;
/** For how many turns of the microtask queue a frame takes requests. */
const gatherTurns = 4;
/** Silence is counted in ticks, so that a blocked event loop is not taken for it. */
const tickMs = 3000;
const silentTicks = 4;
const idleTicks = 20;
/** A node closes a connection on which it has received nothing for 30 s. */
const staleMs = 25_000;
const idlePingMs = 18_000;
/** A keeper notices a silent renewal, and renewals find what a silent loss stream misses. */
const checkedByKeepers = [Procedure.LEASE_RENEW_LEASE, Procedure.LEASE_WATCH_LEASE];
/** How long a connection is kept although its node has no quorum. */
const minAgeMs = 1000;
const noBytes = new Uint8Array();

/** A call or a stream in a pipeline. */
export interface Exchange {
  readonly procedure: Procedure;
  readonly request: Uint8Array;
  /** When its caller gives up, as a time of `performance.now`. */
  readonly deadline: number;
  readonly streams: boolean;
  /** It does not keep the process alive. */
  readonly background: boolean;
  /** The pipeline sets these two when it writes the request. Until then, the ID is 0. */
  id: number;
  sentAt: number;
  receive(reply: Reply, leaderUrls: string[]): void;
  fail(error: unknown): void;
}

/** Returns what the same error over HTTP would throw. */
export function fromCallError({ code, message, info }: CallError): Error {
  return new ConnectError(message, code, undefined, info && [{ desc: ErrorInfoSchema, value: info }]);
}

/** An upgraded connection that carries many calls and streams. It keeps the process alive only while they do. */
export class Pipeline {
  readonly openedAt = performance.now();
  /** Aborts when the connection has ended. The reason is the error of the requests that were not sent. */
  readonly closed = new Scope();
  /** Aborts when the node's first message has arrived. No request is written before. */
  readonly greeted = new Scope();
  readonly #queued = new Set<Exchange>();
  readonly #sent = new Map<number, Exchange>();
  /** Cancellations, and room for streams. */
  #notices: Call[] = [];
  readonly #timer = setInterval(() => this.#tick(), tickMs).unref();
  #socket: Socket | undefined;
  #upgraded = false;
  #retired = false;
  #flushing = false;
  #foreground = 0;
  #lastId = 0;
  #heardAt = 0;
  #wroteAt = this.openedAt;
  #silent = 0;
  #idle = 0;

  /** `upgrade` reports its socket as soon as it has one, and resolves to it when the node has agreed. */
  constructor(upgrade: (signal: Scope, onSocket: (socket: Socket) => void) => Promise<Socket>) {
    const onSocket = (socket: Socket): void => {
      this.#socket = this.#foreground > 0 ? socket : socket.unref();
    };
    upgrade(this.closed, onSocket).then(
      (socket) => this.#listen(socket),
      (error) => this.#end(error),
    );
  }

  /** Whether it takes new requests. */
  get usable(): boolean {
    if (performance.now() - this.#wroteAt > staleMs) this.retire();
    return !this.#retired;
  }

  /** Sends a request, in one frame with the others that are ready. */
  add(exchange: Exchange): void {
    this.#queued.add(exchange);
    this.#idle = 0;
    if (!exchange.background && this.#foreground++ === 0) this.#socket?.ref();
    if (!this.#flushing) void this.#flushSoon();
  }

  /** Gives up a request. If it has `timedOut` on a silent connection, its retry gets a new one. */
  cancel(exchange: Exchange, timedOut = false): void {
    if (timedOut && exchange.id !== 0 && this.#heardAt < exchange.sentAt) this.#retired = true;
    if (this.#sent.has(exchange.id)) this.#notify({ ...toCall(exchange.id), cancel: true });
    this.#remove(exchange);
  }

  /** Lets the node send more of a stream. */
  consumed(exchange: Exchange, cost: bigint): void {
    if (this.#sent.has(exchange.id)) this.#notify({ ...toCall(exchange.id), done: cost });
  }

  /** Takes no new requests, and closes the connection when the open ones have ended. */
  retire(): void {
    this.#retired = true;
    if (this.#empty) this.close();
  }

  close(): void {
    this.#break(new Error("the client has closed the connection"));
  }

  get #empty(): boolean {
    return this.#queued.size + this.#sent.size === 0;
  }

  #remove(exchange: Exchange): void {
    if (!(exchange.id === 0 ? this.#queued.delete(exchange) : this.#sent.delete(exchange.id))) return;
    if (!exchange.background && --this.#foreground === 0) this.#socket?.unref();
    if (this.#retired) this.retire();
  }

  #notify(notice: Call): void {
    this.#notices.push(notice);
    if (!this.#flushing) void this.#flushSoon();
  }

  #listen(socket: Socket): void {
    const reader = new FrameReader();
    const broken = (cause: Error): void => {
      const error = new NetworkError(cause, true);
      // Nothing was sent before the greeting. A proxy may agree to an upgrade that it cannot carry.
      if (this.greeted.aborted || error.tls) this.#break(cause);
      else this.#end(new NotUpgraded());
    };
    this.#upgraded = true;
    socket.on("error", broken).on("drain", () => this.#flush());
    for (const event of ["end", "close"]) socket.on(event, () => broken(new Error("the connection was closed")));
    socket.on("data", (chunk: Buffer) => {
      this.#heardAt = performance.now();
      this.#silent = 0;
      try {
        for (const message of reader.read(chunk)) this.#receive(message);
      } catch (error) {
        broken(error as Error);
      }
    });
  }

  #receive({ replies, leaderUrls, ended }: PipelineResponse): void {
    for (const reply of replies) {
      const exchange = this.#sent.get(Number(reply.callId));
      if (!exchange) continue;
      // Behind a load balancer, only a new connection reaches another node.
      const isolated = reply.error?.info?.reason === ErrorReason.NO_QUORUM;
      if (isolated && this.#heardAt - this.openedAt > minAgeMs) this.#retired = true;
      if (!reply.more) this.#remove(exchange);
      exchange.receive(reply, leaderUrls);
    }
    if (ended) {
      const error = fromCallError(ended);
      const failOver = ended.info?.reason !== ErrorReason.UNAUTHENTICATED;
      const unanswered = (): Failure =>
        new Failure(createError("UNAVAILABLE", `the node has closed the connection: ${ended.message}`), {
          unknown: true,
          failOver,
        });
      this.#end(error, ({ streams }) => (streams ? error : unanswered()));
    } else if (!this.greeted.aborted) {
      this.greeted.abort(null);
      this.#flush();
    }
  }

  /** Lets other tasks add their requests first. A timer would also let code run that blocks the event loop. */
  async #flushSoon(): Promise<void> {
    this.#flushing = true;
    for (let turn = 0; turn < gatherTurns; turn++) await undefined;
    this.#flushing = false;
    this.#flush();
  }

  /** Writes until the socket is full. A request that stays queued can still be withdrawn without an effect. */
  #flush(): void {
    while (this.greeted.aborted && !this.#socket?.writableNeedDrain && this.#queued.size + this.#notices.length > 0) {
      const calls = this.#notices.splice(0, maxFrameCalls);
      const now = performance.now();
      let bytes = 0;
      for (const exchange of this.#queued) {
        if (calls.length === maxFrameCalls || bytes > maxFrameBytes) break;
        const { procedure, request, deadline } = exchange;
        exchange.id = ++this.#lastId;
        exchange.sentAt = now;
        this.#queued.delete(exchange);
        this.#sent.set(exchange.id, exchange);
        bytes += request.length;
        calls.push(toCall(exchange.id, procedure, request, deadline === Infinity ? 0 : Math.max(1, deadline - now)));
      }
      this.#write(calls);
    }
  }

  #write(calls: Call[]): void {
    this.#wroteAt = performance.now();
    this.#socket?.write(toFrame(calls));
  }

  /** Pings the node, and closes a connection that is silent or unused. */
  #tick(): void {
    const quietMs = performance.now() - this.#wroteAt;
    const expects = this.#expects();
    this.#silent = expects ? this.#silent + 1 : 0;
    if (this.#silent >= silentTicks) {
      if (this.#upgraded && !this.greeted.aborted) this.#end(new NotUpgraded());
      else this.#break(new Error("timed out"));
    } else if (this.#empty && ++this.#idle >= idleTicks) {
      this.close();
    } else if (this.greeted.aborted && (this.#silent > 1 || quietMs > (expects ? 2 * tickMs : idlePingMs))) {
      this.#write([]);
    }
  }

  /** Whether a message has had no response, or an open request relies on pings. */
  #expects(): boolean {
    if (this.#heardAt < this.#wroteAt) return true;
    for (const { procedure } of this.#sent.values()) if (!checkedByKeepers.includes(procedure)) return true;
    return false;
  }

  #break(cause: Error): void {
    if (this.closed.aborted) return;
    const error = new NetworkError(cause, true);
    this.#end(error.tls ? error : new NetworkError(cause, false), () => error);
  }

  #end(unsent: unknown, unanswered: (exchange: Exchange) => unknown = () => unsent): void {
    if (this.closed.aborted) return;
    const open = [...this.#sent.values(), ...this.#queued];
    this.#retired = true;
    this.#sent.clear();
    this.#queued.clear();
    this.#notices = [];
    clearInterval(this.#timer);
    this.closed.abort(unsent);
    this.#socket?.destroy();
    for (const exchange of open) exchange.fail(exchange.id === 0 ? unsent : unanswered(exchange));
  }
}

function toCall(id: number, procedure: Procedure = 0, request: Uint8Array = noBytes, timeoutMs = 0): Call {
  const callId = BigInt(id);
  timeoutMs = Math.ceil(timeoutMs);
  return { $typeName: "conclave.v1.Call", callId, procedure, request, cancel: false, timeoutMs, done: 0n };
}
