// Package auth stores users, roles and permissions in the system's namespace. Package rpc/auth decides with them, before
// a command is proposed. docs/promises.md has the guarantees.
//
// # Records
//
//	RightsRecord            whether authentication is enabled, the revision of the permissions, and the floor
//	UserRecord, RoleRecord  the users and roles, by name
//	RightsChange            what the last changes were about, so that a node reads only those (query.go)
//
// # Invariants
//
//   - A revoked permission admits no later command. Each command carries the revision of the permissions that admitted
//     it. A change that takes something away raises the floor, and a shard rejects commands below its floor.
//   - While authentication is enabled, the user root exists and has the role root, so somebody can manage the others.
//   - A user has an etcd namespace only while authentication is enabled (tenant.go). Otherwise all tenants would share one.
//   - User IDs never repeat, so a new user does not own the sessions of a deleted one.
package auth
