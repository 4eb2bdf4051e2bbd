package config

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/memory"
	"github.com/conclavehq/conclave/internal/units"
)

// Memory returns the node's memory budget.
func (s *Server) Memory() memory.Budget {
	configured, _ := memoryLimit(s.MemoryLimit) // Validate returns the error
	return memory.Divide(memory.Detect(configured))
}

// memoryLimit parses --memory-limit. It returns 0 if the limit is to be detected.
func memoryLimit(setting string) (int64, error) {
	if setting == "auto" || setting == "" {
		return 0, nil
	}
	bytes, ok := units.Size(setting)
	switch {
	case !ok:
		return 0, fmt.Errorf("--memory-limit %q: must be a size such as 512MiB or 2GiB, or auto", setting)
	case bytes < memory.MinLimit:
		return 0, fmt.Errorf("--memory-limit %s: must be at least %dMiB (a number without a unit is in bytes)", setting, memory.MinLimit>>20)
	}
	return bytes, nil
}
