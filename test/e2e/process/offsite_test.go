package process

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// startObjectStore runs SeaweedFS on loopback. It returns an environment in which rclone has the
// remote offsite, with the bucket backups.
func startObjectStore(t *testing.T) []string {
	out, err := exec.CommandContext(t.Context(), filepath.Join(manual.Root(t), ".ci", "deploy-tools")).Output()
	tools := strings.TrimSpace(string(out))
	if err == nil && tools == "" && os.Getenv("CI") == "" {
		t.Skip("needs micromamba, for rclone and SeaweedFS")
	}
	if err != nil || tools == "" {
		t.Fatalf("cannot install rclone and SeaweedFS: %v", err)
	}
	dir, addresses := t.TempDir(), launch.Addresses(8)
	weed := exec.Command(filepath.Join(tools, "weed"), "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.peers=none", "-master.volumeSizeLimitMB=16", "-volume.max=32", "-volume.minFreeSpace=16MiB",
		"-s3", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock")
	for i, address := range addresses {
		_, port, _ := net.SplitHostPort(address)
		weed.Args = append(weed.Args, fmt.Sprintf("-%s.%s=%s", []string{"s3", "master", "volume", "filer"}[i/2], []string{"port", "port.grpc"}[i%2], port))
	}
	weed.Dir, weed.Env = dir, []string{"HOME=" + dir, "TMPDIR=" + dir, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test-secret"}
	server, err := launch.Start(weed)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Kill)
	env := []string{
		manual.Path(t, map[string]string{"conclave": launch.Conclave.Path(t), "rclone": filepath.Join(tools, "rclone")}),
		"RCLONE_CONFIG=" + os.DevNull, "AWS_CA_BUNDLE=", "AWS_EC2_METADATA_DISABLED=true",
	}
	for _, setting := range []string{"TYPE=s3", "PROVIDER=SeaweedFS", "ENDPOINT=http://" + addresses[0], "ACCESS_KEY_ID=test", "SECRET_ACCESS_KEY=test-secret"} {
		env = append(env, "RCLONE_CONFIG_OFFSITE_"+setting)
	}
	for began := time.Now(); ; pause.For(t.Context(), 500*time.Millisecond) {
		out, err := manual.Try(t.Context(), dir, env, "rclone mkdir offsite:backups --retries 1 --low-level-retries 1")
		if err == nil {
			return env
		}
		if !server.Runs() || time.Since(began) > 2*launch.Patience {
			t.Fatalf("%v\n%s\nSeaweedFS logged:\n%s", err, out, server.Tail())
		}
	}
}

// TestOffSiteBackups runs the commands of the manual as they are printed.
func TestOffSiteBackups(t *testing.T) {
	t.Parallel()
	env, dir := startObjectStore(t), t.TempDir()
	c := profile.ForTest(t, profile.Config{})
	operator, err := c.User(t.Context(), profile.AdminCluster)
	if err != nil {
		t.Fatal(err)
	}
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	env = append(env, "RECIPIENT="+key.Recipient().String())
	run := func(user profile.User, commands string) {
		t.Helper()
		manual.Run(t, dir, append(c.CLIEnv(profile.ClientPort, user), env...), strings.ReplaceAll(commands, "/var/backups", "local"))
	}
	save, offsite := manual.Blocks(t, "backup.md", "Encryption", 1)[0], manual.Blocks(t, "backup.md", "Off-site copies", 2)

	run(profile.Root(), "mkdir local; conclave namespace create billing; echo "+key.String()+" >backup.key")
	run(operator, save)
	run(operator, strings.Replace(offsite[0], "rclone copy", `sh -c 'touch -d "2 hours ago" "$1"; rclone copy "$@"' sh`, 1))
	run(profile.Root(), "conclave put -n billing color ultramarine")
	run(operator, offsite[0]+"rm local/*")
	run(operator, `[ "$(rclone lsf offsite:backups/prod | wc -l)" = 2 ]; rclone cat offsite:backups/prod >both; ! grep ultramarine both`)
	run(operator, "conclave namespace delete billing\n"+offsite[1])
	run(profile.Root(), "conclave get -n billing color | grep ultramarine")
}
