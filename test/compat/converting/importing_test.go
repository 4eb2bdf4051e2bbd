package converting

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const importPage = "from-etcd-import.md"

// destination starts a cluster in the production profile, and returns the variables with which
// conclave and etcdctl use it as root.
func destination(t *testing.T) []string {
	c, root := profile.ForTest(t, profile.Config{}), profile.Root()
	ca, cert, key := c.ClientFiles()
	return append(c.CLIEnv(profile.ClientPort, root), "ETCDCTL_ENDPOINTS="+c.Nodes[0].URL(profile.EtcdPort),
		"ETCDCTL_CACERT="+ca, "ETCDCTL_CERT="+cert, "ETCDCTL_KEY="+key, "ETCDCTL_USER="+root.Name+":"+root.Password,
		manual.Path(t, map[string]string{"conclave": rig.Conclave.Path(t), "etcdctl": rig.Etcdctl.Path(t), "etcdutl": rig.Etcdutl.Path(t)}))
}

// The manual's import of a live etcd, and its way back.
func TestManualLiveImportAndBack(t *testing.T) {
	all := newMembers(t, 2)
	all.serve(rig.Etcd)
	ctx, source, env, dir := testkit.Within(t, 4*rig.Patience), all.dial(), destination(t), t.TempDir()
	testkit.Value(source.Put(ctx, "copied", "v"))(t)
	commands := strings.NewReplacer("http://10.0.0.1:2379", all[0].ClientURL, "http://10.0.0.2:2379", all[1].ClientURL).
		Replace(manual.Blocks(t, importPage, "Importing a live cluster", 1)[0])
	cmd := exec.Command("bash", "-c", "unset ${!ETCDCTL_*}; exec "+commands) // those variables would be the source's
	cmd.Env = append(launch.Environment(), env...)
	importing := testkit.Value(launch.Start(cmd))(t)
	t.Cleanup(importing.Kill)
	arrives := func(key string) {
		testkit.Eventually(t, rig.Patience, func(ctx context.Context) error {
			if out, err := manual.Try(ctx, dir, env, "conclave get "+key+" | grep "+key); err != nil {
				return fmt.Errorf("%w: %s\n%s", err, out, importing.Tail())
			}
			return nil
		})
	}
	arrives("copied")
	testkit.Value(source.Put(ctx, "followed", "v"))(t)
	arrives("followed")
	if code, err := importing.End(syscall.SIGINT); code != 0 || err != nil || !strings.Contains(importing.Output(), "both sides have the same keys") {
		t.Fatalf("exit code %d, %v:\n%s", code, err, importing.Tail())
	}
	keys, _ := settle(t, all)
	all.end(syscall.SIGKILL)

	for _, block := range manual.Blocks(t, importPage, "Migrating back to etcd", 2) {
		manual.Run(t, dir, env, block)
	}
	manual.Run(t, dir, env, "conclave get -n restored followed | grep followed")
	all[0].Dir = filepath.Join(dir, "restored.etcd")
	all[:1].serve(rig.Etcd)
	if got, _ := settle(t, all[:1], profile.Root().Name, profile.Root().Password); got != keys {
		t.Errorf("etcd has:\n%s\nwant:\n%s", got, keys)
	}
}

// The manual's import of a stopped etcd.
func TestManualOfflineImport(t *testing.T) {
	all := newMembers(t, 1)
	all.serve(rig.Etcd)
	testkit.Value(all.dial().Put(testkit.Within(t, rig.Patience), "color", "blue"))(t)
	env, dir := destination(t), t.TempDir()
	run(t, rig.Etcdctl, "--endpoints", all[0].ClientURL, "snapshot", "save", filepath.Join(dir, "backup.db"))
	all.end(syscall.SIGKILL)
	manual.Run(t, dir, env, strings.ReplaceAll(manual.Blocks(t, importPage, "Importing a data directory or snapshot", 1)[0], "/var/lib/etcd", all[0].Dir))
	manual.Run(t, dir, env, "conclave get color | grep blue; conclave get -n kube color | grep blue")
}
