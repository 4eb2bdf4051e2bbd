package system

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Build compiles both servers and etcd's tools into a directory, all with the flags of `make packages`. module is the
// directory of this Go module.
func Build(ctx context.Context, module, dir string) (map[string]string, error) {
	programs := make(map[string]string)
	for _, target := range []struct{ name, from, pkg, pgo string }{
		{Etcd{}.Name(), module, "./cmd/etcd", "off"}, // as in etcd's releases
		{"etcdctl", module, "go.etcd.io/etcd/etcdctl/v3", "off"},
		{"etcdutl", module, "go.etcd.io/etcd/etcdutl/v3", "off"},
		{Conclave{}.Name(), filepath.Dir(module), "./cmd/conclave", "cmd/conclave/cpu.pgo"},
	} {
		program := filepath.Join(dir, target.name)
		cmd := exec.CommandContext(ctx, "go", "build", "-C", target.from, "-trimpath", "-tags=grpcnotrace", "-ldflags=-s -w -funcalign=16",
			"-pgo", target.pgo, "-o", program, target.pkg)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("cannot build %s: %w\n%s", target.name, err, out)
		}
		programs[target.name] = program
	}
	return programs, nil
}
