// Command vet runs the analyzers of `go vet`, but type-checks dependencies from source instead of compiling
// them. That is several times faster with an empty build cache, as in CI.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
