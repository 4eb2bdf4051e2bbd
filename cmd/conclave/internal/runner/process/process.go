// Package process lists the system's processes.
package process

// Info is a row of the system's list of processes.
type Info struct {
	ID, Parent int
	Name       string
	Ended      bool // and is a zombie
	Stopped    bool
}
