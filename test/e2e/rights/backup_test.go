package rights

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/node"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclave "github.com/conclavehq/conclave/sdk"
)

func (s *site) tokenKey() []byte {
	all, err := s.node.Cluster().Tables().Rights(s.t.Context(), api.ReadOptions{}, &queryv1.GetRights{})
	if err != nil || len(all.GetTokenKey()) < 32 {
		s.t.Fatalf("the cluster has no token key: %v", err)
	}
	return all.GetTokenKey()
}

// restoredSite launches a node from a backup, and does not wait until it is ready.
func restoredSite(t *testing.T, file []byte, change ...func(*config.Server)) *site {
	peers := testport.Listen(t)
	s := prepareSite(t, peers, change...)
	testkit.Must(t, node.Restore(t.Context(), s.settings, zerolog.Nop(), bytes.NewReader(file)))
	s.launch(peers)
	return s
}

func TestBackupPermission(t *testing.T) {
	ctx, s := slow(t), newGuarded(t)
	s.user("wildcard", `{"rights":["read","write"]}`, `{"thing":"cluster","rights":["read","write"]}`, `{"namespace":"default","rights":["admin"]}`)
	wildcard := dialSDK(t, s.url, conclave.WithUser("wildcard", "secret"))
	for _, err := range []error{wildcard.Backup(ctx, io.Discard, nil), wildcard.BackupNamespace(ctx, io.Discard, 0, nil)} {
		if !errors.Is(err, conclave.ErrPermissionDenied) {
			t.Errorf("a backup by wildcards: %v", err)
		}
	}
	token := s.user("saver", `{"thing":"backup","rights":["read"]}`)
	s.expect(token, "AuthService/GrantRole", `{"user":"saver","role":"root"}`, "permission_denied")
	s.expect(token, "KVService/Get", `{"key":"k"}`, "permission_denied")
	s.expect(token, "LeaseService/GrantLease", `{"ttl":"10s"}`, "permission_denied")

	var online, offline bytes.Buffer
	testkit.Must(t, dialSDK(t, s.url, conclave.WithUser("saver", "secret")).Backup(ctx, &online, nil))
	key := s.tokenKey()
	testkit.Must(t, s.node.Stop(ctx))
	testkit.Must(t, node.Rescue(ctx, zerolog.Nop(), cluster.RescueRequest{Dirs: []string{s.settings.DataDir}}, &offline))
	for name, file := range map[string][]byte{"online": online.Bytes(), "offline": offline.Bytes()} {
		if !bytes.Contains(file, []byte("wildcard")) || bytes.Contains(file, key) {
			t.Errorf("the %s backup lacks the users, or has the key of the running cluster", name)
		}
		restored := restoredSite(t, file)
		if restored.awaitReady(); bytes.Contains(file, restored.tokenKey()) {
			t.Errorf("the %s backup has the key of the restored cluster", name)
		}
		restored.expect(restored.login("root"), "KVService/Get", `{"key":"k"}`, "")
	}
}
