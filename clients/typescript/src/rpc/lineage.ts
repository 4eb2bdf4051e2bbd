import { createError } from "../errors.js";
import { ClusterService } from "../gen/conclave/v1/cluster_pb.js";
import { NamespaceService } from "../gen/conclave/v1/namespace_pb.js";
import type { Signal } from "../util/abort.js";
import type { Endpoint } from "./endpoints.js";
import type { Rpc } from "./rpc.js";

/**
 * Keeps a resumed stream in the cluster in which it began. A restored cluster has another ID. One that is
 * recreated with the same flags has the same ID, but its namespaces are new. Both are read before the first
 * connection and after each later one has opened, so no replacement falls in between.
 */
export class Lineage {
  readonly #rpc: Rpc;
  #origin: unknown[] = [];
  #begun = false;

  constructor(rpc: Rpc) {
    this.#rpc = rpc;
  }

  /** Call it before opening a connection. */
  async opening(node: Endpoint, signal: Signal): Promise<void> {
    if (!this.#begun) this.#origin = await this.#identify(node, signal);
  }

  /** Call it before using the first message of a connection. */
  async opened(node: Endpoint, signal: Signal): Promise<void> {
    const now = this.#begun ? await this.#identify(node, signal) : this.#origin;
    this.#begun = true;
    if (this.#origin.some((before, index) => before && now[index] && before !== now[index])) {
      const message = "the cluster was recreated or restored, so changes may be missing; read the current state again";
      throw createError("CLUSTER_REPLACED", message);
    }
  }

  async #identify(node: Endpoint, signal: Signal): Promise<unknown[]> {
    const rpc = this.#rpc;
    const options = { signal, timeoutMs: rpc.attemptTimeoutMs };
    const [name] = rpc.namespace.split("@");
    const status = await rpc.attempt(node, ClusterService.method.getStatus, {}, options);
    const listed = await rpc.attempt(node, NamespaceService.method.listNamespaces, { name }, options);
    const created = listed.message.namespaces[0]?.created;
    return [status.message.clusterId, created && `${created.seconds}.${created.nanos}`];
  }
}
