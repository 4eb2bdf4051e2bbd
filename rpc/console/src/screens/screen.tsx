import type { JSX } from "preact";
import { route } from "../core/route";
import { sections } from "../shell/sections";
import { Empty, Heading } from "../ui/parts";
import { ElectionScreen } from "./election";
import { ExplainedScreen } from "./explained";
import { KeyScreen } from "./key";
import { KeysScreen } from "./keys";
import { ListScreen } from "./list";
import { LockScreen } from "./lock";
import { MembersScreen } from "./members";
import { OverviewScreen } from "./overview";
import { PlacementScreen } from "./placement";
import { QueueScreen } from "./queue";
import { ScheduleScreen } from "./schedule";
import { ServiceScreen } from "./service";
import { SessionScreen } from "./session";
import { TenantsScreen } from "./tenants";
import { UsersScreen } from "./users";

const ofSection = new Map([
  ["", OverviewScreen],
  ["keys", KeysScreen],
  ["members", MembersScreen],
  ["placement", PlacementScreen],
  ["tenants", TenantsScreen],
  ["users", UsersScreen],
]);

const ofObject = new Map([
  ["locks", LockScreen],
  ["elections", ElectionScreen],
  ["queues", QueueScreen],
  ["schedules", ScheduleScreen],
  ["services", ServiceScreen],
  ["sessions", SessionScreen],
  ["keys", KeyScreen],
  ["members", MembersScreen],
  ["users", UsersScreen],
]);

/** Shows the screen of the URL. */
export function Screen(): JSX.Element {
  const { section, name } = route.value;
  const Own = (name ? ofObject : ofSection).get(section);
  if (Own) return <Own />;
  const kind = sections.find((s) => s.id === section)?.kind;
  if (kind !== undefined) return name ? <ExplainedScreen kind={kind} /> : <ListScreen kind={kind} />;
  return (
    <>
      <Heading title="Not found" about="The console has no page with this URL." />
      <div class="card">
        <Empty icon="search" title="Choose a section, or press / to search" />
      </div>
    </>
  );
}
