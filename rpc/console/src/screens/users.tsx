import type { JSX } from "preact";
import { auth } from "../core/api";
import { fromBytes } from "../core/bytes";
import { usePoll } from "../core/poll";
import { href, route } from "../core/route";
import { may, permissions } from "../core/state";
import type { Permission, Role, User } from "@conclavehq/client/gen/auth_pb";
import { Badge, Card, Command, Empty, Forbidden, Heading, Missing } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { Link, optional, Text } from "../ui/text";

function namesOf({ names }: Permission): string {
  if (names.case === "range") return `from ${fromBytes(names.value.from)}${names.value.to.length ? ` to ${fromBytes(names.value.to)}` : ""}`;
  return names.case === "prefix" ? `${names.value}*` : (names.value ?? "All");
}

const permissionColumns: Column<Permission>[] = [
  { title: "Rights", cell: (p) => p.rights.join(", ") },
  { title: "Type", class: "soft", cell: (p) => p.thing || "All" },
  { title: "Names", class: "text main soft", cell: (p) => <Text of={namesOf(p)} /> },
  { title: "Namespace", class: "text soft wide", cell: (p) => <Text of={p.namespace || "All"} /> },
];

function Permissions({ title, of, root }: { title: JSX.Element | string; of: Permission[]; root: boolean }): JSX.Element {
  return (
    <Card title={title}>
      {root ? (
        <Empty icon="check" title="The role root permits everything" />
      ) : (
        <Table columns={permissionColumns} rows={of} id={(p) => [p.namespace, p.thing, p.rights, namesOf(p)].join("\n")} empty={<Empty icon="lock" title="No permissions" />} />
      )}
    </Card>
  );
}

const userColumns: Column<User>[] = [
  { title: "User", class: "text main", cell: (u) => <Link to={href("users", u.name)} name={u.name} /> },
  { title: "Roles", class: "text main soft", cell: (u) => optional(u.roles.join(", ")) },
  { title: "Login", class: "soft wide", cell: (u) => (u.hasPassword ? "Password" : "Certificate") },
];

const roleColumns: Column<Role>[] = [
  { title: "Role", class: "text main", cell: (r) => <Link to={href("users", "", { role: r.name })} name={r.name} /> },
  { title: "Permissions", class: "number soft", cell: (r) => (r.name === "root" ? "All" : r.permissions.length) },
];

/** The most users, and roles, that are listed. */
const maxRows = 1000;

function Directory(): JSX.Element {
  const { name, params } = route.value;
  const listed = usePoll([], (options) => Promise.all([auth.listUsers({}, options), auth.listRoles({}, options)]), { everyMs: 10_000 });
  if (!listed.data) return <div class="card"><Missing of={listed} /></div>;
  const [{ users }, { roles }] = listed.data;
  const chosen = params.role === undefined ? users.find((u) => u.name === name)?.roles : [params.role];
  const cut = (n: number): JSX.Element | false => n > maxRows && <small>Only the first {maxRows} are shown.</small>;
  return (
    <>
      <div class="halves">
        <Card title="Users" count={users.length} footer={cut(users.length)}>
          <Table columns={userColumns} rows={users.slice(0, maxRows)} id={(u) => u.name} chosen={(u) => u.name === name} empty={<Empty icon="user" title="No users" />} />
        </Card>
        <Card title="Roles" count={roles.length} footer={cut(roles.length)}>
          <Table columns={roleColumns} rows={roles.slice(0, maxRows)} id={(r) => r.name} chosen={(r) => r.name === params.role} empty={<Empty icon="lock" title="No roles" />} />
        </Card>
      </div>
      {chosen && (
        <Permissions title={<>Permissions of <Text of={params.role ?? name} /></>} root={chosen.includes("root")} of={roles.filter((r) => chosen.includes(r.name)).flatMap((r) => r.permissions)} />
      )}
    </>
  );
}

export function UsersScreen(): JSX.Element {
  const own = permissions.value;
  return (
    <>
      <Heading title="Users" about="Users, roles and permissions. Change them with conclave user and conclave role." />
      {!own && <Missing of={{}} />}
      {own && !own.authEnabled && (
        <section class="card">
          <header class="answer">
            <Badge tone="amber" icon="alert" />
            <div>
              <h2>Authentication is off</h2>
              <p class="soft">Anyone who reaches this port can read and change everything.</p>
            </div>
          </header>
          <footer>
            <Command line="conclave user add root && conclave auth enable" />
          </footer>
        </section>
      )}
      {own && (may("admin", "cluster") ? <Directory /> : <div class="card"><Forbidden>Listing users and roles needs the admin permission for the cluster.</Forbidden></div>)}
      {own?.authEnabled && <Permissions title="Your permissions" of={own.permissions} root={own.root} />}
    </>
  );
}
