// Package subject has the tests that the tests of gotest run.
package subject

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/leaks"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

func TestMain(m *testing.M) { os.Exit(leaks.Run(m)) }

// isFirstRun reports whether a test has not run before.
func isFirstRun(t *testing.T) bool {
	return os.Mkdir(filepath.Join(os.Getenv("SUBJECT_DIR"), filepath.Base(t.Name())), 0o700) == nil
}

// stall stops this process for longer than Timed tolerates.
func stall(t *testing.T) {
	if err := exec.Command("sh", "-c", fmt.Sprintf("sleep 0.05; kill -STOP %d; sleep 0.4; kill -CONT %[1]d", os.Getpid())).Run(); err != nil {
		t.Error(err)
	}
}

func TestLateOnce(t *testing.T) {
	t.Run("a (b)", func(t *testing.T) {
		if testtier.Timed(t); isFirstRun(t) {
			stall(t)
			t.Error("too slow")
		}
	})
	t.Run("sibling", func(t *testing.T) {
		if !isFirstRun(t) {
			t.Error("a test that has passed was repeated")
		}
	})
}

func TestLateParent(t *testing.T) {
	testtier.Timed(t)
	t.Run("child", func(t *testing.T) {
		if isFirstRun(t) {
			stall(t)
			t.Error("too slow")
		}
	})
}

func TestAlwaysLate(t *testing.T) {
	testtier.Timed(t)
	stall(t)
	t.Error("too slow")
}

func TestUntimed(t *testing.T) {
	if isFirstRun(t) {
		stall(t)
		t.Error("flaky")
	}
}

func TestLeak(*testing.T) {
	go func() { select {} }()
}

func TestLateRace(t *testing.T) {
	if testtier.Timed(t); isFirstRun(t) {
		stall(t)
		t.Error("WARNING: DATA RACE")
	}
}

func TestLateViolation(t *testing.T) {
	if testtier.Timed(t); isFirstRun(t) {
		stall(t)
		t.Error(testtier.ViolationMark)
	}
}

func TestLatePanic(t *testing.T) {
	if testtier.Timed(t); isFirstRun(t) {
		stall(t)
		panic("a bug")
	}
}

func TestSkipWithoutATool(t *testing.T) { t.Skip("needs a tool") }

func TestSkipForTheTier(t *testing.T) { testtier.Slow(t) }

func TestPass(*testing.T) {}
