// Package enginesettings ends a program if a file would silently change its Raft engine.
//
// Dragonboat reads two files in the working directory before main runs. Numbers in them
// replace its settings, even those of the log's format, without a message, and a
// malformed file causes a panic. This package imports next to nothing, so that it is
// initialized before Dragonboat.
package enginesettings

import (
	"fmt"
	"os"
)

var files = []string{"dragonboat-hard-settings.json", "dragonboat-soft-settings.json"}

func init() {
	for _, name := range files {
		if _, err := os.Lstat(name); err == nil {
			fmt.Fprintf(os.Stderr, "conclave: %s in the working directory would silently change the Raft engine; "+
				"move it away, or start in another directory\n", name)
			os.Exit(1)
		}
	}
}
