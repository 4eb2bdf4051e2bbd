package system

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// LimitCPU gives each node a percentage of one core until the cluster stops. It needs root and version 1 of the
// cpu control group.
func (c *Cluster) LimitCPU(percent int) error {
	for _, p := range c.running {
		pid := p.PID()
		group := fmt.Sprint("/sys/fs/cgroup/cpu/conclave-benchmarks-", pid)
		if err := os.Mkdir(group, 0o755); err != nil {
			return fmt.Errorf("a CPU quota needs root and version 1 of the cpu control group: %w", err)
		}
		c.groups = append(c.groups, group)
		if err := errors.Join(setQuota(group, percent*1000), setControl(group, "cgroup.procs", pid)); err != nil {
			return err
		}
	}
	return nil
}

// LiftCPULimit undoes LimitCPU.
func (c *Cluster) LiftCPULimit() (err error) {
	for _, group := range c.groups {
		err = errors.Join(err, setQuota(group, -1))
	}
	return err
}

// setQuota sets a group's microseconds of CPU time in every 100 ms. A quota of -1 removes the limit.
func setQuota(group string, quota int) error { return setControl(group, "cpu.cfs_quota_us", quota) }

func setControl(group, name string, value int) error {
	return os.WriteFile(filepath.Join(group, name), fmt.Append(nil, value), 0o644)
}
