package memory

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// unlimitedV1 is below the value with which cgroup v1 reports no limit; that depends on the page size.
const unlimitedV1 = 1 << 62

// cgroupLimit returns the lowest memory limit of this process's cgroup and its visible ancestors,
// or 0 if there is none. root is the root of the file system.
func cgroupLimit(root fs.FS) (int64, error) {
	groups, err := readOptional(root, "proc/self/cgroup")
	if err != nil {
		return 0, err
	}
	mounts, err := readOptional(root, "proc/self/mountinfo")
	if err != nil {
		return 0, err
	}
	group, v1 := memoryGroup(groups)
	if group == "" {
		return 0, nil
	}
	// The kernel throttles a process above memory.high. memory.stat also covers the ancestors that are not mounted.
	files := []string{"memory.max", "memory.high"}
	if v1 {
		files = []string{"memory.limit_in_bytes", "memory.stat"}
	}
	var lowest int64
	for _, dir := range groupDirs(mounts, group, v1) {
		for _, file := range files {
			limit, err := readLimit(root, path.Join(dir, file)[1:])
			if err != nil {
				return 0, err
			}
			if limit > 0 && (lowest == 0 || limit < lowest) {
				lowest = limit
			}
		}
	}
	return lowest, nil
}

// memoryGroup returns the cgroup that has the memory controller, given /proc/self/cgroup. If both
// versions are mounted, v1 has the controllers that it lists.
func memoryGroup(groups string) (group string, v1 bool) {
	for line := range strings.Lines(groups) {
		switch fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3); {
		case len(fields) < 3:
		case listsMemory(fields[1]):
			return fields[2], true
		case fields[0] == "0":
			group = fields[2]
		}
	}
	return group, false
}

func listsMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// unescape decodes a path in /proc/self/mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// groupDirs returns the absolute directories of a cgroup and its mounted ancestors, given
// /proc/self/mountinfo. In a container without a cgroup namespace, the group has its path on the
// host, and the mount shows only that subtree.
func groupDirs(mounts, group string, v1 bool) (dirs []string) {
	for line := range strings.Lines(mounts) {
		before, after, _ := strings.Cut(line, " - ")
		mount, system := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(system) < 3 {
			continue
		}
		if v1 && (system[0] != "cgroup" || !listsMemory(system[len(system)-1])) || !v1 && system[0] != "cgroup2" {
			continue
		}
		subtree, point := strings.TrimSuffix(unescape(mount[3]), "/"), unescape(mount[4])
		below, ok := strings.CutPrefix(group+"/", subtree+"/")
		if !ok || strings.HasPrefix(below, "../") {
			continue
		}
		for dir := path.Clean(below); dir != "." && dir != "/"; dir = path.Dir(dir) {
			dirs = append(dirs, path.Join(point, dir))
		}
		dirs = append(dirs, point)
	}
	return dirs
}

// readLimit returns the limit in a file, or 0 if there is none.
func readLimit(root fs.FS, name string) (int64, error) {
	text, err := readOptional(root, name)
	if path.Base(name) == "memory.stat" {
		_, text, _ = strings.Cut(text, "hierarchical_memory_limit ")
		text, _, _ = strings.Cut(text, "\n")
	}
	if text = strings.TrimSpace(text); err != nil || text == "" || text == "max" {
		return 0, err
	}
	limit, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("/%s: %w", name, err)
	}
	if limit >= unlimitedV1 {
		return 0, nil
	}
	return int64(limit), nil
}

// readOptional returns the content of a file, or "" if it does not exist.
func readOptional(root fs.FS, name string) (string, error) {
	data, err := fs.ReadFile(root, name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(data), err
}
