package process

import (
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Getenv(childTask) != "" {
		os.Exit(beChild())
	}
	m.Run()
}

// short chooses a smaller size for `go test -short`.
func short(small, full int) int {
	if testing.Short() {
		return small
	}
	return full
}
