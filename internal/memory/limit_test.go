package memory

import (
	"math"
	"strings"
	"testing"
	"testing/fstest"
)

const (
	mountV2 = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
	mountV1 = "37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n" +
		"40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n" +
		"46 36 0:42 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
)

// machine returns a file system with the process's cgroups and mounts, and pairs of a name below
// /sys/fs/cgroup and its content.
func machine(groups, mounts string, files ...string) fstest.MapFS {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(groups)}, "proc/self/mountinfo": {Data: []byte(mounts)}}
	for i := 0; i < len(files); i += 2 {
		root["sys/fs/cgroup/"+files[i]] = &fstest.MapFile{Data: []byte(files[i+1] + "\n")}
	}
	return root
}

func TestCgroupLimit(t *testing.T) {
	for name, c := range map[string]struct {
		root fstest.MapFS
		want int64
	}{
		"not Linux":                   {fstest.MapFS{}, 0},
		"not mounted":                 {machine("0::/\n", ""), 0},
		"v2 root":                     {machine("0::/\n", mountV2), 0},
		"v2 with a namespace":         {machine("0::/\n", mountV2, "memory.max", "500"), 500},
		"v2 high":                     {machine("0::/a/b\n", mountV2, "a/memory.high", "300", "a/b/memory.high", "max", "a/b/memory.max", "500"), 300},
		"v1 hidden ancestor":          {machine("4:memory:/\n", mountV1, "memory/memory.stat", "rss 1\nhierarchical_memory_limit 300\ntotal_rss 1"), 300},
		"v2 max":                      {machine("0::/\n", mountV2, "memory.max", "max"), 0},
		"v2 own is lowest":            {machine("0::/a/b:c\n", mountV2, "a/memory.max", "500", "a/b:c/memory.max", "300"), 300},
		"v2 parent is lowest":         {machine("0::/a/b/c\n", mountV2, "a/memory.max", "200", "a/b/memory.max", "max", "a/b/c/memory.max", "300"), 200},
		"v2 sibling":                  {machine("0::/a\n", mountV2, "b/memory.max", "200"), 0},
		"v2 outside of the namespace": {machine("0::/../b\n", mountV2, "memory.max", "200"), 0},
		"v2 without a namespace": {machine("0::/docker/x/sub\n",
			"1 0 0:1 /docker/x /sys/fs/cgroup ro - cgroup2 cgroup rw\n", "memory.max", "500", "sub/memory.max", "400"), 400},
		"v2 mount of another group": {machine("0::/docker/xy\n",
			"1 0 0:1 /docker/x /sys/fs/cgroup ro - cgroup2 cgroup rw\n", "memory.max", "500"), 0},
		"v1 beside v2": {machine("0::/\n4:memory:/a/b\n1:cpu:/\n", mountV1,
			"memory/a/memory.limit_in_bytes", "500", "memory/a/b/memory.limit_in_bytes", "9223372036854771712"), 500},
		"v1 unlimited":        {machine("4:memory:/\n", mountV1, "memory/memory.limit_in_bytes", "9223372036854771712"), 0},
		"v1 with a namespace": {machine("4:memory:/\n", mountV1, "memory/memory.limit_in_bytes", "500"), 500},
		"v1 without a namespace": {machine("4:cpu,memory:/my pods/x\n",
			`1 0 0:1 /my\040pods/x /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,cpu,memory`, "memory/memory.limit_in_bytes", "500"), 500},
	} {
		if got, err := cgroupLimit(c.root); got != c.want || err != nil {
			t.Errorf("%s: got %d, %v; want %d", name, got, err, c.want)
		}
	}
}

func TestDetect(t *testing.T) {
	const unset = math.MaxInt64
	for _, c := range []struct {
		configured, runtime int64
		cgroup              string
		bytes               int64
		source              Source
		warning             string
	}{
		{200 * mib, 300 * mib, "536870912", 200 * mib, FromSetting, ""},
		{0, 300 * mib, "536870912", 300 * mib, FromRuntime, ""},
		{0, unset, "536870912", 512 * mib, FromCgroup, ""},
		{0, unset, "max", 0, NoLimit, ""},
		{600 * mib, unset, "536870912", 600 * mib, FromSetting, "--memory-limit is 600 MiB, but the cgroup allows only 512 MiB"},
		{0, 600 * mib, "536870912", 600 * mib, FromRuntime, "GOMEMLIMIT is 600 MiB, but"},
		{0, unset, "67108864", 64 * mib, FromCgroup, "needs at least 128 MiB"},
		{0, unset, "much", 0, NoLimit, "/sys/fs/cgroup/memory.max"},
	} {
		got := detect(c.configured, c.runtime, machine("0::/\n", mountV2, "memory.max", c.cgroup))
		warnings := strings.Join(got.Warnings, "\n")
		if got.Bytes != c.bytes || got.Source != c.source || !strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
