package drill

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	conclave "github.com/conclavehq/conclave/sdk"
)

// tenants checks what users can see of each other, and what the audit log records.
func tenants(s *site) {
	s.launchAudited()
	s.addUser("ada", password)
	s.restrictedUser()
	s.etcdTenant()
	s.exportUsers()
	ctx := s.ctx
	must(s.root.Put(ctx, "audited/k", secretValue))
	must(s.root.Txn().Then(conclave.OpDelete("audited/", conclave.WithPrefix())).Commit(ctx))
	must(s.root.Mutex("held").Break(ctx, "audited-break", "operator"))
	s.OK(s.root.Mutex("audited-limit").SetLimit(ctx, 1))
	s.OK(s.root.Queue("q").Cancel(ctx, must(s.root.Queue("q").Enqueue(ctx, []byte(secretValue))), "audited-cancel"))
	for _, record := range []string{"audited/", "audited-break", "audited-limit", "audited-cancel"} {
		s.Require(manual, strings.Contains(s.logs(".audit"), record), "no audit log has %q", record)
	}
	s.requireNotLogged()
}

func (s *site) restrictedUser() {
	ctx, ada := s.ctx, s.as(conclave.WithUser("ada", password))
	foreign := must(s.root.NewSession(ctx, conclave.WithTTL(time.Minute)))
	theirs := must(foreign.Mutex("/app/theirs").Lock(ctx))
	must(foreign.Mutex("held").Lock(ctx))
	own := must(ada.NewSession(ctx, conclave.WithTTL(time.Minute)))
	hold := must(own.Mutex("/app/own").Lock(ctx))
	term := must(own.Election("/app/e").Campaign(ctx, secretValue))
	round := must(own.Barrier("/app/b", 1).Enter(ctx))
	var listed []string
	for m, err := range ada.Mutexes(ctx, "") {
		listed = append(listed, must(m, err).Name)
	}
	s.Equal("A1", "the mutexes that a user sees", listed, "[/app/own /app/theirs]")
	for lease, err := range ada.Leases(ctx) {
		s.Equal("A1", "a session that a user sees", must(lease, err).ID, own.ID())
	}
	s.Require("A1", must(ada.Overview(ctx)).Restricted, "a user's overview is not restricted")
	s.Rejected("A1", "a release of another user's hold", ada.ReleaseHold(ctx, theirs.Ref()), conclave.ErrPermissionDenied)
	claim := func(by *conclave.Session) *conclave.Job {
		must(s.root.Queue("/app/q").Enqueue(ctx, nil))
		return must(by.Worker("/app/q", conclave.WithClaimFor(time.Hour)).Claim(ctx, 1))[0]
	}
	job, theirJob, theirTerm := claim(own), claim(foreign), must(foreign.Election("/app/theirs").Campaign(ctx, "")).Number()
	s.Rejected("A1", "an ack of another user's job", ada.Queue("/app/q").Ack(ctx, theirJob.ID, theirJob.Receipt), conclave.ErrPermissionDenied)
	s.Rejected("A1", "a resignation of another user's term", ada.Election("/app/theirs").Resign(ctx, theirTerm), conclave.ErrPermissionDenied)
	s.Rejected("A1", "a proclamation in that term", ada.Election("/app/theirs").Proclaim(ctx, theirTerm, ""), conclave.ErrPermissionDenied)
	s.Rejected("A1", "a revocation of another user's session", errOf(ada.RevokeLease(ctx, foreign.ID(), "")), conclave.ErrPermissionDenied)
	s.Rejected("A1", "a user's backup", ada.Backup(ctx, io.Discard, nil), conclave.ErrPermissionDenied)
	s.Rejected("A1", "a user's list of users", errOf(ada.Users(ctx)), conclave.ErrPermissionDenied)
	s.Rejected("A1", "a user's change of root's password", ada.ChangePassword(ctx, "root", password), conclave.ErrPermissionDenied)
	v2 := func(login, path string) int {
		status, _ := s.request(http.MethodPut, strings.Replace(s.Nodes()[0].EtcdURL(), "//", "//"+login+"@", 1)+"/v2/keys"+path, "value="+secretValue)
		return status
	}
	login := "ada:" + password
	s.Equal("A1", "the statuses of v2 writes", []int{v2(login, "/app/k"), v2(login, "/other"), v2("ada:wrong", "/app/k")}, "[201 401 401]")

	s.OK(s.root.RevokeRole(ctx, "ada", "app"))
	s.Equal("A2", "the status of a v2 write without the role", v2(login, "/app/k"), http.StatusUnauthorized)
	s.Rejected("A2", "an ack without the role", ada.Queue("/app/q").Ack(ctx, job.ID, job.Receipt), conclave.ErrPermissionDenied)
	s.Accepted("A1", "giving up grants without a permission", errors.Join(hold.Unlock(ctx), term.Resign(ctx), round.LeaveNow(ctx), job.Nack(ctx, conclave.NotFailed())))
	s.Equal("A1", "the grants after that", must(own.Grants(ctx)), "[]")
	s.OK(s.root.GrantRole(ctx, "ada", "app"))
}

func (s *site) etcdTenant() {
	ctx, all := s.ctx, conclave.Permission{Namespace: "blue", Rights: []string{"admin"}}
	must(s.root.CreateNamespaceWith(ctx, "blue", conclave.NamespaceOptions{MaxBytes: 1 << 30}))
	s.OK(s.root.GrantPermission(ctx, "blue", all))
	s.OK(s.root.AddEtcdUser(ctx, "blue", "", "blue", "blue"))
	s.disturbed(s.Nodes(), func() {})
	s.OK(s.Healthy(ctx))
	tenant := s.etcd("blue", oneOf(s, s.Nodes()...))
	must(tenant.Put(ctx, "tenant", secretValue))
	s.Equal("A1", "the keys that a tenant sees", must(tenant.Get(ctx, "", clientv3.WithPrefix())).Count, 1)
	s.Equal(manual, "its key in its namespace", must(s.dial(conclave.WithNamespace("blue")).Get(ctx, "tenant")), secretValue)
	s.Equal(manual, "its quota", must(tenant.Status(ctx, tenant.Endpoints()[0])).DbSizeQuota, 1<<30)
	s.Equal(manual, "the namespaces", len(must(s.root.NamespacesWithUsage(ctx))), 2)
	s.Rejected("A1", "a tenant's new role", errOf(tenant.RoleAdd(ctx, "more")), rpctypes.ErrPermissionDenied)
	s.Rejected(manual, "disabling authentication beside a tenant", s.root.DisableAuth(ctx), conclave.ErrInvalid)
	s.OK(s.root.DeleteNamespace(ctx, "blue"))
	must(s.root.CreateNamespace(ctx, "blue"))
	s.OK(s.root.SetEtcdNamespace(ctx, "blue", "blue"))
	s.OK(s.Healthy(ctx))
	s.Rejected("A1", "a permission of a deleted namespace", errOf(tenant.Put(ctx, "tenant", "")), rpctypes.ErrPermissionDenied)
	all.Namespace = "(deleted)"
	s.OK(s.root.RevokePermission(ctx, "blue", all))
	for _, role := range must(s.root.Roles(ctx)) {
		s.Require(manual, role.Name != "blue" || len(role.Permissions) == 0, "a revoked permission remains: %+v", role)
	}
}

// exportUsers deletes a user and a role, and imports them from an export in etcd's format.
func (s *site) exportUsers() {
	ctx, ada := s.ctx, s.as(conclave.WithUser("ada", password))
	exported := must(s.root.PrepareSnapshot(ctx, "etcd")).Auth
	s.Equal(manual, "the users in an export, without the tenant", len(exported.Users), 2)
	s.OK(s.root.DeleteRole(ctx, "app"))
	s.Rejected("A2", "a write with a deleted role", errOf(ada.Put(ctx, "/app/k", "")), conclave.ErrPermissionDenied)
	s.OK(s.root.DeleteUser(ctx, "ada"))
	s.Equal(manual, "the users that an import would add", must(s.root.PlanAuthImport(ctx, exported)).Users, 1)
	s.Equal(manual, "the users after that plan", len(must(s.root.Users(ctx))), 2)
	s.disturbed(s.Nodes(), func() { must(s.root.ImportAuth(ctx, exported)) })
	s.Accepted(manual, "an imported user's write", errOf(ada.Put(ctx, "/app/k", "")))
	s.Rejected("A1", "its write of another key", errOf(ada.Put(ctx, "k", "")), conclave.ErrPermissionDenied)
	s.OK(s.Healthy(ctx))
	etcd := s.etcd("root", s.Nodes()[0])
	s.Equal(manual, "its roles", must(etcd.UserGet(ctx, "ada")).Roles, "[app]")
	s.Equal(manual, "their permissions", len(must(etcd.RoleGet(ctx, "app")).Perm), 1)
}
