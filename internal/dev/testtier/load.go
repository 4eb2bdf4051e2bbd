package testtier

import (
	"fmt"
	"io/fs"
)

// overload is the number of runnable threads per core from which the machine is late. The scheduler favors a
// process that mostly sleeps, so the probe can be punctual while a starting JVM gets only a fraction of a core.
const overload = 4

// isOverloaded reports whether the load average of the last minute is that high. Without Linux's /proc, it is not.
func isOverloaded(proc fs.FS, cores int) bool {
	text, err := fs.ReadFile(proc, "loadavg")
	if err != nil {
		return false
	}
	var load float64
	_, err = fmt.Sscan(string(text), &load)
	return err == nil && load >= float64(overload*cores)
}
