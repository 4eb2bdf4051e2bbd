package site

import (
	"fmt"
	"strings"

	"github.com/conclavehq/conclave/test/rig/manual"
)

// Blocks returns the blocks of a section of docs/production.md.
func (s *Site) Blocks(heading string, count int) []string {
	s.t.Helper()
	return manual.Blocks(s.t, "production.md", heading, count)
}

// Follow runs the blocks of a section on the workstation. The last block is the output to expect.
func (s *Site) Follow(heading string, count int) {
	s.t.Helper()
	blocks, out := s.Blocks(heading, count), ""
	for _, commands := range blocks[:count-1] {
		out = s.Workstation.Run(commands)
	}
	manual.Expect(s.t, out, blocks[count-1])
}

// Configure follows the page up to the first start, and returns the commands for that and their output.
func (s *Site) Configure() (start, output string) {
	s.Workstation.Run(s.Blocks("Prepare a workstation", 1)[0])
	s.Follow("Create the keys", 2)
	blocks := s.Blocks("Start the nodes", 3)
	s.Workstation.Run(blocks[0])
	return blocks[1], blocks[2]
}

// Deploy follows the page up to a running cluster with users and a verified backup.
func (s *Site) Deploy() {
	start, want := s.Configure()
	manual.Expect(s.t, s.Workstation.Run(start), want)
	s.AddUsersAndBackups()
}

// AddUsersAndBackups follows the page from a running cluster up to a verified backup.
func (s *Site) AddUsersAndBackups() {
	s.Follow("Configure users and limits", 2)
	s.Workstation.Run(`mkdir offsite; printf '[offsite]\ntype = webdav\nurl = http://10.0.0.100:8000\n' >rclone.conf`)
	s.Start("exec rclone serve webdav --addr 10.0.0.100:8000 offsite")
	s.Workstation.Until("curl -fsS http://10.0.0.100:8000")
	backups := s.Blocks("Take backups", 3)
	s.Workstation.Run(backups[0])
	manual.Expect(s.t, s.Workstation.Until(backups[1]), backups[2])
}

// Restoring returns the commands of docs/backup.md that restore a file of the workstation, and their output.
func (s *Site) Restoring(file string) (commands, output string) {
	s.t.Helper()
	blocks := manual.Blocks(s.t, "backup.md", "Restore the machines", 2)
	return strings.Replace(blocks[0], "file=latest.age", "file="+file, 1), blocks[1]
}

// Restore runs those commands, and checks their output.
func (s *Site) Restore(file string) {
	s.t.Helper()
	commands, want := s.Restoring(file)
	manual.Expect(s.t, s.Workstation.Run(commands), want)
}

// Standby returns the blocks of a section of docs/standby.md.
func (s *Site) Standby(heading string, count int) []string {
	s.t.Helper()
	return manual.Blocks(s.t, "standby.md", heading, count)
}

// AwaitVoters waits until so many members vote, and their replicas are equal.
func (s *Site) AwaitVoters(want int) {
	s.t.Helper()
	s.Workstation.Until(fmt.Sprintf(`list=$(conclave member list | tail -n +2); echo "$list"
[ "$(grep -c . <<<"$list")" = %[1]d ]; [ "$(grep -c started <<<"$list")" = %[1]d ]; conclave endpoint hash`, want))
}
