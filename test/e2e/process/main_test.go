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
