package replica

import (
	"log"
	"os"
)

// A package that Dragonboat imports reconfigures the standard logger in its init, which
// would change the log.Printf output of a program that embeds a node. This runs after
// that init and before the program's own code.
func init() {
	log.SetFlags(log.LstdFlags)
	log.SetOutput(os.Stderr)
}
