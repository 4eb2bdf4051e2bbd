import { type Instance as InstanceMessage, InstanceStatus, RegistryService } from "./gen/conclave/v1/registry_pb.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import { follow } from "./rpc/stream.js";
import { checkName, invalid } from "./util/arguments.js";

const { method } = RegistryService;

/** Send new requests only to instances that are `serving`, or with a `warning` if there are none. */
export type Status = "starting" | "serving" | "warning" | "draining" | "down";

/** One running copy of a service. */
export interface Instance {
  service: string;
  id: string;
  address: string;
  status: Status;
  weight: number;
  zone: string;
  metadata: Record<string, string>;
}

const statuses: Record<Status, InstanceStatus> = {
  starting: InstanceStatus.STARTING,
  serving: InstanceStatus.SERVING,
  warning: InstanceStatus.WARNING,
  draining: InstanceStatus.DRAINING,
  down: InstanceStatus.DOWN,
};

export function toStatus(status: Status | undefined): InstanceStatus | undefined {
  if (status === undefined || Object.hasOwn(statuses, status)) return status && statuses[status];
  throw invalid(`status must be one of ${Object.keys(statuses).join(", ")}`);
}

export function toInstance({ service, id, address, status, weight, zone, metadata }: InstanceMessage): Instance {
  const name = (Object.keys(statuses) as Status[]).find((candidate) => statuses[candidate] === status);
  return { service, id, address, status: name ?? "down", weight, zone, metadata };
}

export async function listInstances(rpc: Rpc, service: string, options: CallOptions): Promise<Instance[]> {
  checkName("the name of a service", service);
  const instances: Instance[] = [];
  for (let more = true; more; ) {
    const last = instances.at(-1);
    const request = { service, afterService: last?.service, afterId: last?.id, limit: 1000 };
    const page = await rpc.call(method.listInstances, request, callOptions(options));
    instances.push(...page.instances.map(toInstance));
    more = page.more;
  }
  return instances;
}

export async function* watchInstances(
  rpc: Rpc,
  service: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<Instance[], void> {
  checkName("the name of a service", service);
  const known = new Map<string, InstanceMessage>();
  let yielded: string | undefined;
  const stream = follow(rpc, method.watchInstances, () => ({ service }), { signal, idleMs: 30_000 });
  for await (const { message } of stream) {
    if (message.snapshot) known.clear();
    for (const { instance, removed } of message.changes) {
      if (instance && removed) known.delete(instance.id);
      else if (instance) known.set(instance.id, instance);
    }
    const instances = [...known.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    // A recreated cluster repeats revisions, but not leases.
    const state = instances.map(({ id, leaseId, modRevision }) => `${leaseId}:${modRevision}:${id}`).join();
    if (state === yielded) continue; // a new stream repeats the current state
    yielded = state;
    yield instances.map(toInstance);
  }
}
