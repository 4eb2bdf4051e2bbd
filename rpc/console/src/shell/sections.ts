import { ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { href } from "../core/route";
import type { IconName } from "../ui/icon";

export interface Section {
  id: string;
  title: string;
  icon: IconName;
  kind?: ResourceKind;
  /** The heading of the group that begins with it. */
  group?: string;
}

export const sections: Section[] = [
  { id: "", title: "Overview", icon: "home" },
  { id: "locks", title: "Locks", icon: "lock", kind: ResourceKind.MUTEX, group: "Coordination" },
  { id: "elections", title: "Elections", icon: "flag", kind: ResourceKind.ELECTION },
  { id: "queues", title: "Queues", icon: "queue", kind: ResourceKind.QUEUE },
  { id: "schedules", title: "Schedules", icon: "clock", kind: ResourceKind.SCHEDULE },
  { id: "rates", title: "Rate limits", icon: "gauge", kind: ResourceKind.RATE },
  { id: "counters", title: "Counters", icon: "hash", kind: ResourceKind.COUNTER },
  { id: "barriers", title: "Barriers", icon: "barrier", kind: ResourceKind.BARRIER },
  { id: "partitions", title: "Partitions", icon: "pie", kind: ResourceKind.PARTITION },
  { id: "services", title: "Services", icon: "service", kind: ResourceKind.SERVICE, group: "Directory" },
  { id: "sessions", title: "Sessions", icon: "pulse", kind: ResourceKind.SESSION },
  { id: "keys", title: "Keys", icon: "key", kind: ResourceKind.KEY },
  { id: "members", title: "Members", icon: "node", group: "Cluster" },
  { id: "placement", title: "Placement", icon: "service" },
  { id: "tenants", title: "Tenants", icon: "folder" },
  { id: "users", title: "Users", icon: "user" },
];

/** Returns the URL of a section. The overview covers all namespaces, as on the first page. */
export function hrefOfSection({ id }: Section): string {
  return href(id, "", { scope: id ? undefined : "all" });
}

export function sectionFor(kind: ResourceKind | undefined): Section | undefined {
  return sections.find((section) => section.kind !== undefined && section.kind === kind);
}
