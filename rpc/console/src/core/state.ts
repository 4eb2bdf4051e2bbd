// What all screens share. The shell keeps it current.
import type { ConnectError } from "@connectrpc/connect";
import { computed, signal } from "@preact/signals";
import type { Permission } from "@conclavehq/client/gen/auth_pb";
import type { GetClusterViewResponse, GetOverviewResponse, GetPermissionsResponse } from "@conclavehq/client/gen/inspect_pb";
import type { ListNamespacesResponse } from "@conclavehq/client/gen/namespace_pb";
import { compareBytes, toBytes } from "./bytes";
import { failing, type Polled } from "./poll";
import { route } from "./route";

export const cluster = signal<GetClusterViewResponse | undefined>(undefined);
/** Why the view of the cluster is missing or outdated. */
export const clusterError = signal<ConnectError | undefined>(undefined);
export const overview = signal<Polled<GetOverviewResponse>>({});
export const spaces = signal<Polled<ListNamespacesResponse>>({});
export const permissions = signal<GetPermissionsResponse | undefined>(undefined);

/** Whether the data on the page may be outdated. Actions are then disabled. */
export const stale = computed(() => failing.value.size > 0 || cluster.value?.hasQuorum === false);

export type Right = "read" | "write" | "admin";

function covers({ names }: Permission, name: string): boolean {
  switch (names.case) {
    case "name":
      return names.value === name;
    case "prefix":
      return name.startsWith(names.value);
    case "range":
      return compareBytes(toBytes(name), names.value.from) >= 0 && (!names.value.to.length || compareBytes(toBytes(name), names.value.to) < 0);
    default:
      return true;
  }
}

/**
 * Reports whether the user has a right to a resource or, without a name, to any of its type. This only
 * explains the page: the server decides.
 */
export function may(right: Right, thing: string, name?: string): boolean {
  const own = permissions.value;
  if (!own?.authEnabled || own.root) return true;
  const namespace = thing === "cluster" ? "" : route.value.namespace;
  return own.permissions.some(
    (p) =>
      (!p.namespace || p.namespace === namespace) &&
      (!p.thing || p.thing === thing) &&
      (p.rights.includes(right) || p.rights.includes("admin")) &&
      (name === undefined || covers(p, name)),
  );
}
