import {
  type Instance as InstanceMessage,
  InstanceStatus,
  RegistryService,
  type WatchInstancesResponse,
} from "./gen/conclave/v1/registry_pb.js";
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

const statusNames = new Map(Object.entries(statuses).map(([name, status]) => [status, name as Status]));

export function toInstance({ service, id, address, status, weight, zone, metadata }: InstanceMessage): Instance {
  return { service, id, address, status: statusNames.get(status) ?? "down", weight, zone, metadata };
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
  for await (const instances of followInstances(rpc, service, signal)) yield instances.map(toInstance);
}

/** Yields the responses of a service's watch, across its reconnects. */
export function followService(
  rpc: Rpc,
  service: string,
  signal: AbortSignal | undefined,
): AsyncIterable<{ message: WatchInstancesResponse }> {
  return follow(rpc, method.watchInstances, () => ({ service }), { signal, idleMs: 30_000 });
}

/** Yields the instances of a service by ID, now and after each change. The list changes in place. */
async function* followInstances(
  rpc: Rpc,
  service: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly InstanceMessage[], void> {
  checkName("the name of a service", service);
  let known: InstanceMessage[] | undefined;
  for await (const { message } of followService(rpc, service, signal)) {
    const before = known;
    known = message.snapshot || !known ? [] : known;
    let changed = false;
    for (const { instance, removed } of message.changes) {
      if (instance && apply(known, instance, removed)) changed = true;
    }
    // A new stream repeats the current state.
    if (known !== before) changed = known.length !== before?.length || known.some((each, i) => !same(each, before[i]));
    if (changed) yield known;
  }
}

/** Updates a list that is sorted by ID, and reports whether it has changed. */
function apply(list: InstanceMessage[], instance: InstanceMessage, removed: boolean): boolean {
  let low = 0;
  for (let high = list.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((list[middle] as InstanceMessage).id < instance.id) low = middle + 1;
    else high = middle;
  }
  const found = list[low]?.id === instance.id;
  if (removed) return found && list.splice(low, 1).length > 0;
  if (same(instance, list[low])) return false;
  list.splice(low, found ? 1 : 0, instance);
  return true;
}

/** A recreated cluster repeats revisions, but not leases. */
export function same(a: InstanceMessage, b: InstanceMessage | undefined): boolean {
  return a.id === b?.id && a.modRevision === b.modRevision && a.leaseId === b.leaseId;
}
