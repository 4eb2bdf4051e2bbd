package auth

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// quorumWait is how long a snapshot waits for the latest users and roles. Without a quorum, it
// has those that this node knows, like its keys.
const quorumWait = 2 * time.Second

var (
	clusterAdmin = entry.Need{Right: logv1.Right_RIGHT_ADMIN, Thing: logv1.Thing_THING_CLUSTER, RangeEnd: []byte{0}}
	saveBackups  = entry.Need{Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_BACKUP, RangeEnd: []byte{0}}
	allKeys      = entry.Need{Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_KEY, Name: []byte{0}, RangeEnd: []byte{0}}
)

// Export is what a snapshot of a namespace may say about users and roles.
type Export struct {
	// Administrator reports whether the caller administers the cluster.
	Administrator bool
	// Tenant reports whether the caller's mapping chose the namespace.
	Tenant bool
	// Exists reports whether the cluster has users or roles.
	Exists bool
	// Auth is set if it was requested. Only an administrator's has credentials.
	Auth etcdauth.State
	// Omitted is what Auth lacks.
	Omitted []string
}

// ExportAuth returns the Export for a caller who administers the cluster or may read all keys of
// the namespace.
func (g *Guard) ExportAuth(ctx context.Context, where api.Namespace, withAuth bool) (Export, error) {
	brief, cancel := context.WithTimeout(ctx, quorumWait)
	defer cancel()
	if unconfirmed := g.load(brief, api.ReadOptions{}); unconfirmed != nil {
		if err := g.load(ctx, api.ReadOptions{Serializable: true}); err != nil {
			return Export{}, err
		}
		if g.table.Load().behind(g.cluster.Floor(where.Shard)) {
			return Export{}, unconfirmed
		}
	}
	var export Export
	t, refusal := g.decide(ctx, func(t *table) (refusal *logv1.Refusal) {
		_, refusal = t.allow(ctx, 0, func(found func(entry.Need)) { found(clusterAdmin) })
		if export.Administrator = refusal == nil; !export.Administrator {
			_, refusal = t.allow(ctx, where.ID, func(found func(entry.Need)) { found(allKeys) })
		}
		return refusal
	})
	if refusal != nil {
		return Export{}, &api.RefusedError{Refusal: refusal}
	}
	export.Exists = t.users.Len()+t.roles.Len() > 0
	mapping, _ := callerOf(ctx).fixedMapping()
	export.Tenant = mapping != 0
	switch {
	case !withAuth:
	case export.Administrator:
		// etcd's format has no mappings: after a restore, all its users share the namespace.
		records := t.records()
		removed := withoutOtherTenants(records, where.ID, export.Tenant)
		export.Auth, export.Omitted = etcdauth.FromRights(records, where.ID)
		if removed {
			export.Omitted = append(export.Omitted, "the users and roles of other etcd namespaces")
		}
		if export.Exists {
			g.audit.did(ctx, t, "export users and roles for a snapshot of namespace "+where.Name, nil)
		}
	default:
		export.Auth = etcdauth.Withheld()
		export.Omitted = []string{"users and roles, which only a cluster administrator's snapshot includes (a cluster restored from this snapshot accepts only a client certificate for root)"}
	}
	return export, nil
}

// records returns all users, with their secrets, and all roles.
func (t *table) records() *queryv1.Rights {
	all := &queryv1.Rights{Revision: t.GetRevision(), Enabled: t.GetEnabled(), Roles: t.roles.Values()}
	for _, u := range t.users.Values() {
		all.Users = append(all.Users, u.User)
	}
	return all
}

// PlanImport returns how etcd's users and roles would be added, to a cluster administrator.
func (g *Guard) PlanImport(ctx context.Context, where api.Namespace, auth etcdauth.State) (etcdauth.Plan, error) {
	t, err := g.administrators(ctx)
	if err != nil {
		return etcdauth.Plan{}, err
	}
	return auth.Merge(t.records(), &logv1.Namespace{Name: where.Name, Id: where.ID}, newTokenKey())
}

// importBatch is the number of changes after which Import starts no further step.
const importBatch = 100

// One command adds a role of up to maxWholeRoleBytes. If the import of any other
// role is interrupted, the next plan treats it as an existing role with other permissions, and warns about it.
const maxWholeRoleBytes = 1 << 20

// wholeRole joins the commands that add a role and grant its permissions.
func wholeRole(step []*logv1.Command) *logv1.Command {
	role := &logv1.AddRole{Name: step[0].GetAddRole().GetName()}
	for _, grant := range step[1:] {
		role.Permissions = append(role.Permissions, grant.GetGrantPermission().GetPermission())
	}
	return &logv1.Command{Body: &logv1.Command_AddRole{AddRole: role}}
}

// alreadyExists reports whether a user or role was added after the plan, for example by an attempt whose node has crashed.
func alreadyExists(err error) bool {
	rejected, ok := errors.AsType[*api.RefusedError](err)
	return ok && (rejected.Refusal.GetReason() == logv1.Reason_REASON_ROLE_EXISTS || rejected.Refusal.GetReason() == logv1.Reason_REASON_USER_EXISTS)
}

// Import carries out the first steps of a plan, and reports whether there are more.
func (g *Guard) Import(ctx context.Context, plan etcdauth.Plan) (more bool, err error) {
	changes := 0
	for _, step := range plan.Steps {
		if changes >= importBatch {
			return true, nil
		}
		if step[0].GetAddRole() != nil {
			if whole := wholeRole(step); whole.SizeVT() <= maxWholeRoleBytes {
				step = []*logv1.Command{whole}
			}
		}
		for _, cmd := range step {
			if err := g.Change(ctx, "import from etcd: "+describeImport(cmd), cmd); alreadyExists(err) {
				g.log.Info().Err(err).Msg("the plan of an import is outdated, and must be made again")
				return true, nil
			} else if err != nil {
				return false, err
			}
		}
		changes += len(step)
	}
	return false, nil
}

// describeImport returns the audit record's text for a command of a plan.
func describeImport(cmd *logv1.Command) string {
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_AddRole:
		parts := []string{"add role " + body.AddRole.GetName()}
		for _, p := range body.AddRole.GetPermissions() {
			parts = append(parts, describeRange(p))
		}
		return strings.Join(parts, "; ")
	case *logv1.Command_GrantPermission:
		return fmt.Sprintf("grant a permission to role %s: %s", body.GrantPermission.GetRole(), describeRange(body.GrantPermission.GetPermission()))
	case *logv1.Command_AddUser:
		return fmt.Sprintf("add user %s with the roles %q", body.AddUser.GetName(), body.AddUser.GetRoles())
	}
	return "enable users"
}

func describeRange(p *logv1.Permission) string {
	return fmt.Sprintf("%s from %q to %q", p.GetRight(), p.GetKey(), p.GetRangeEnd())
}
