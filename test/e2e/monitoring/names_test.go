package monitoring

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// On the client ports, only a user who may read a namespace sees its names. The sums are the same for all.
func TestNamesNeedPermission(t *testing.T) {
	t.Parallel()
	const secret, markup = "secret", "secret \"<b>\\ \u202e{}"
	c, ctx := profile.ForTest(t, profile.Config{}), t.Context()
	testkit.Value(c.Root.CreateNamespace(ctx, secret))(t)
	in := testkit.Value(c.Dial(ctx, profile.ClientPort, profile.Root(), conclave.WithNamespace(secret)))(t)
	defer in.Close()
	session := testkit.Value(in.NewSession(ctx, conclave.WithIdentity(secret), conclave.WithTTL(launch.Patience)))(t)
	testkit.Value(session.Mutex(secret).Lock(ctx))(t)
	testkit.Value(session.Election(secret).Campaign(ctx, secret))(t)
	testkit.Value(session.Register(ctx, conclave.Instance{Service: secret, ID: secret, Address: "127.0.0.1:1"}))(t)
	testkit.Value(in.Schedule(secret).Create(ctx, conclave.Schedule{Cron: "@every 1d", Queue: secret}))(t)
	testkit.Value(in.Queue(markup).Enqueue(ctx, nil))(t)
	testkit.Value(c.Root.Queue("public").Enqueue(ctx, nil))(t)
	testkit.Must(t, c.Root.GrantPermission(ctx, "default-only", conclave.Permission{Namespace: "default", Rights: []string{"read"}}))
	testkit.Must(t, c.Root.AddUser(ctx, "default-only", "password", "default-only"))
	monitor, queues := testkit.Value(c.User(ctx, monitorTasks...))(t), testkit.Value(c.User(ctx, profile.ReadQueues))(t)

	n, own := c.Nodes[0], "http://"+launch.Addresses(1)[0]
	n.Flags = []string{"--listen-metrics-urls", own}
	testkit.Must(t, n.Restart())
	await(t, c, n, 2, "conclave_queue_jobs")
	for name, test := range map[string]struct {
		url, user, password string
		secret, public      bool
	}{
		"anonymous":               {url: n.URL(profile.ClientPort)},
		"anonymous, etcd port":    {url: n.URL(profile.EtcdPort)},
		"wrong password":          {n.URL(profile.ClientPort), monitor.Name, "wrong", false, false},
		"too few permissions":     {n.URL(profile.ClientPort), queues.Name, queues.Password, false, false},
		"one namespace":           {n.URL(profile.ClientPort), "default-only", "password", false, true},
		"all namespaces":          {n.URL(profile.EtcdPort), monitor.Name, monitor.Password, true, true},
		"metrics port":            {own, monitor.Name, monitor.Password, true, true},
		"anonymous, metrics port": {url: own},
	} {
		req := testkit.Value(http.NewRequestWithContext(ctx, http.MethodGet, test.url+"/metrics", nil))(t)
		if test.user != "" {
			req.SetBasicAuth(test.user, test.password)
		}
		p := scrapeWith(t, c, req)
		text := fmt.Sprint(p)
		if strings.Contains(text, secret) != test.secret || strings.Contains(text, "public") != test.public {
			t.Errorf("%s: want the secret names: %t, and the public ones: %t; got %s", name, test.secret, test.public, text)
		}
		if jobs, locks := p.value("conclave_queue_jobs", `state="ready"`), p.value("conclave_locks_held"); jobs != 2 || locks != 1 {
			t.Errorf("%s: %v ready jobs and %v locks, want 2 and 1", name, jobs, locks)
		}
	}
}
