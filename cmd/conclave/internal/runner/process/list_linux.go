package process

import (
	"os"
	"slices"
	"strconv"
	"strings"
)

// threadsField is the index of num_threads among the fields of /proc/ID/stat that follow the name.
const threadsField = 17

// List returns all processes that this user can see.
func List() []Info {
	link, _ := os.Readlink("/proc/self")
	self, err := strconv.Atoi(link)
	if err != nil {
		return nil // the system does not list this program's processes
	}
	entries, _ := os.ReadDir("/proc") // the same
	var all []Info
	for _, entry := range entries {
		id, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		line, err := os.ReadFile("/proc/" + entry.Name() + "/stat")
		if err != nil {
			continue // it has exited
		}
		// ID (NAME) STATE PARENT ...: the name may contain anything.
		end := strings.LastIndexByte(string(line), ')')
		rest := strings.Fields(string(line[end+1:]))
		if len(rest) <= threadsField {
			continue
		}
		// The state is that of the main thread, which may exit before the others.
		threads, _ := strconv.Atoi(rest[threadsField])
		p := Info{ID: id, Ended: (rest[0] == "Z" || rest[0] == "X") && threads <= 1, Stopped: rest[0] == "T"}
		_, p.Name, _ = strings.Cut(string(line[:end]), "(")
		p.Parent, _ = strconv.Atoi(rest[1])
		all = append(all, p)
	}
	if self != os.Getpid() {
		return inOwnNamespace(all, self)
	}
	return all
}

// Children returns the children of an entry of /proc, including zombies. It is much faster than List, but
// may miss some, and returns none if the kernel does not list them.
func Children(entry string) (ids []int) {
	depth := len(namespaceIDs("self")) - 1
	threads, _ := os.ReadDir("/proc/" + entry + "/task")
	// The main thread, which adopts the orphans, usually comes first. Its list should be the most recent.
	for _, thread := range slices.Backward(threads) {
		list, _ := os.ReadFile("/proc/" + entry + "/task/" + thread.Name() + "/children")
		for field := range strings.FieldsSeq(string(list)) {
			if depth > 0 {
				if inner := namespaceIDs(field); len(inner) > depth {
					ids = append(ids, inner[depth])
				}
			} else if id, err := strconv.Atoi(field); err == nil {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// inOwnNamespace returns this program and its descendants with their IDs in its PID namespace. They are
// listed by the /proc of an outer namespace, as after `unshare --pid`, where this program's ID is self.
func inOwnNamespace(listed []Info, self int) []Info {
	depth := len(namespaceIDs("self")) - 1
	if depth < 1 {
		return nil
	}
	byParent := map[int][]Info{}
	for _, p := range listed {
		byParent[p.Parent] = append(byParent[p.Parent], p)
	}
	own, inner := []Info{{ID: os.Getpid()}}, map[int]int{self: os.Getpid()}
	for next := byParent[self]; len(next) > 0; next = next[1:] {
		p := next[0]
		next = append(next, byParent[p.ID]...)
		delete(byParent, p.ID)                                         // an ID that is reused during a listing can form a cycle
		if ids := namespaceIDs(strconv.Itoa(p.ID)); len(ids) > depth { // otherwise it has exited
			inner[p.ID] = ids[depth]
			p.ID, p.Parent = ids[depth], inner[p.Parent]
			own = append(own, p)
		}
	}
	return own
}

// namespaceIDs returns the IDs of the process of an entry of /proc, from the namespace of /proc to its own.
func namespaceIDs(entry string) []int {
	status, _ := os.ReadFile("/proc/" + entry + "/status") // it may have exited
	return parseNamespaceIDs(string(status))
}

// parseNamespaceIDs returns the IDs in a status file, or nil for a process that is reaped while the file is read.
// The kernel lists the ID 0 for that one, which as the target of a signal means this program's own group.
func parseNamespaceIDs(status string) (ids []int) {
	_, line, _ := strings.Cut(status, "\nNSpid:")
	line, _, _ = strings.Cut(line, "\n")
	for field := range strings.FieldsSeq(line) {
		n, err := strconv.Atoi(field)
		if err != nil || n == 0 {
			return nil
		}
		ids = append(ids, n)
	}
	return ids
}
