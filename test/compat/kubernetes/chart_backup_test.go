package kubernetes

import (
	"os/exec"
	"strings"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// serveBucket starts an S3 server with the bucket "backups", as the remote "offsite" of rclone.conf.
func (s *site) serveBucket() {
	address := launch.Addresses(1)[0]
	s.write("rclone.conf", "[offsite]\ntype = s3\nprovider = Rclone\naccess_key_id = conclave\nsecret_access_key = test-secret\nendpoint = http://"+address+"\n")
	s.step("mkdir -p s3/backups")
	cmd := exec.Command(deployTool(s.t, "rclone"), "serve", "s3", "--addr", address, "--auth-key", "conclave,test-secret", "s3")
	cmd.Dir, cmd.Env = s.root, s.variables
	server, err := launch.Start(cmd)
	testkit.Must(s.t, err)
	s.t.Cleanup(server.Kill)
	s.eventually("rclone --config rclone.conf lsf offsite:", "backups/")
}

// backUpOffsite checks that the bucket gets every encrypted backup, also one whose upload failed, and
// no other.
func (s *site) backUpOffsite() {
	steps := s.blocks("Copy backups off-site", 2)
	s.serveBucket()
	s.step(steps[1])
	s.step(strings.Replace(steps[0], "=offsite:", "=unknown:", 1))
	s.step(strings.Replace(steps[1], "=Complete", "=Failed", 1))
	s.step("ls claims/*/*.age | wc -l", `^1\n$`) // the Job has not saved again
	s.step("kubectl delete secret conclave-rclone\n" + steps[0])
	s.step(s.cli(0, "put greeting saved"))
	s.step(steps[1])
	s.step("ls claims/*/*.snapshot")
	s.step("head -qn1 s3/backups/conclave/*", `^(age-encryption.org/v1\n){2}$`)
	s.step(s.cli(0, "put greeting later"))
}

// restoreOffsite first restores with a wrong key, which must leave a way back to the old volumes.
func (s *site) restoreOffsite() {
	steps := s.blocks("Restore the volumes", 2)
	s.rejected("change --set restore.file=file", "a restore needs new volumes")
	s.step("age-keygen -o wrong.txt")
	s.step(strings.NewReplacer("--from-file identity.txt", "--from-file identity.txt=wrong.txt", "=Complete", "=Failed").Replace(steps[0]))
	s.rejected(steps[1], "has not succeeded")
	s.step(strings.Replace(steps[1], "restore.file=", "restore.file=,storage.name=data", 1))
	s.healthy(3, "later")

	s.step(steps[0])
	s.step(steps[1])
	s.healthy(3, "saved")
	s.step("kubectl get cronjob conclave-backup -o jsonpath={.spec.suspend}", "^false$")
}
