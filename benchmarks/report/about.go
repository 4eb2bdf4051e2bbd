package report

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
)

// Machine describes this machine, whose data is in dir. It omits what it cannot determine.
func Machine(ctx context.Context, dir string) string {
	machine := []string{fmt.Sprintf("%d cores of %s", runtime.NumCPU(), processor())}
	if kib := field("/proc/meminfo", "MemTotal"); kib != "" {
		var n float64
		if _, err := fmt.Sscan(kib, &n); err == nil {
			machine = append(machine, fmt.Sprintf("%.0f GiB of memory", n/(1<<20)))
		}
	}
	if release, err := os.ReadFile("/proc/sys/kernel/osrelease"); err == nil {
		version, _, _ := strings.Cut(strings.TrimSpace(string(release)), "-")
		machine = append(machine, "Linux "+version)
	}
	if out, err := exec.CommandContext(ctx, "df", "--output=fstype", dir).Output(); err == nil {
		if lines := strings.Fields(string(out)); len(lines) > 0 {
			machine = append(machine, "data on "+lines[len(lines)-1])
		}
	}
	if syncs, err := measure.DiskSyncs(ctx, dir, time.Second); err == nil {
		machine = append(machine, fmt.Sprintf("%.0f fdatasync/s", syncs))
	}
	return strings.Join(machine, ", ")
}

// Commit returns the commit that is checked out. It fails if anything but the results differs from it.
func Commit(ctx context.Context) (string, error) {
	changes, err := exec.CommandContext(ctx, "git", "status", "--porcelain", "--", ":/", ":!"+runFile, ":!"+pageFile, ":!"+plotFile).Output()
	if err != nil {
		return "", fmt.Errorf("git status: %w", err)
	}
	if len(changes) > 0 {
		return "", fmt.Errorf("%s describes one commit; commit these changes, or pass -out '' to keep nothing:\n%s", pageFile, changes)
	}
	commit, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	return strings.TrimSpace(string(commit)), err
}

func processor() string {
	if name := field("/proc/cpuinfo", "model name"); name != "" {
		return name
	}
	return runtime.GOARCH
}

// field is the value of the first line "name : value".
func field(file, name string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		if strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
