package clientv3

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// With etcd's flags, a login returns a JWT, and who has the key can make one: etcd's client
// and etcdctl take either instead of a password.
func TestJWT(t *testing.T) {
	etcdctlPath := rig.Etcdctl.Path(t) // may build it, so before any timeout starts
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "key.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	rig.Each(t, func(t *testing.T, kind rig.Program) {
		t.Parallel()
		node := rig.Start(t, kind, 1, "--auth-token", "jwt,sign-method=RS256,priv-key="+file+",ttl=1m", "--bcrypt-cost", "4").Nodes[0]
		client, ctx := connect(t, node.Address(profile.EtcdPort)), testkit.Within(t, rig.Patience)
		for _, step := range []func() error{
			func() error { _, err := client.UserAdd(ctx, "root", "secret"); return err },
			func() error { _, err := client.RoleAdd(ctx, "root"); return err },
			func() error { _, err := client.UserGrantRole(ctx, "root", "root"); return err },
			func() error { _, err := client.AuthEnable(ctx); return err },
		} {
			if err := step(); err != nil {
				t.Fatal(err)
			}
		}
		login, err := client.Authenticate(ctx, "root", "secret")
		if err != nil {
			t.Fatal(err)
		}
		claims := jwt.MapClaims{}
		if _, err := jwt.ParseWithClaims(login.Token, claims, func(*jwt.Token) (any, error) { return &key.PublicKey, nil }); err != nil || claims["username"] != "root" {
			t.Errorf("a login returned %q with %v, %v", login.Token, claims, err)
		}
		foreign, err := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{
			"username": "root", "revision": claims["revision"], "exp": time.Now().Add(time.Minute).Unix(),
		}).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		for name, token := range map[string]string{"login": login.Token, "foreign": foreign} {
			holder, err := clientv3.New(clientv3.Config{Endpoints: []string{node.Address(profile.EtcdPort)}, Token: token, DialTimeout: rig.Patience, Logger: zap.NewNop()})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := holder.Put(ctx, name, "v"); err != nil {
				t.Errorf("%s: put: %v", name, err)
			}
			_ = holder.Close()
			etcdctl := exec.CommandContext(ctx, etcdctlPath, "--endpoints", node.Address(profile.EtcdPort), "--auth-jwt-token", token, "get", name)
			etcdctl.Env = launch.Environment()
			if out, err := etcdctl.CombinedOutput(); err != nil || string(out) != name+"\nv\n" {
				t.Errorf("%s: etcdctl: %q, %v", name, out, err)
			}
		}
	})
}
