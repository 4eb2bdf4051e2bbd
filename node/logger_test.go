package node_test

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/node"
)

// A log file that grows past its limit is put aside, and no line is lost.
func TestLogRotation(t *testing.T) {
	dir := t.TempDir()
	s := settings(t)
	s.LogOutputs, s.EnableLogRotation, s.LogRotation = filepath.Join(dir, "node.log"), true, `{"maxsize": 1}`
	logger, err := node.NewLogger(s, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	const lines, text = 1200, "a line of the log"
	for range lines {
		logger.Info().Str("more", strings.Repeat("x", 1024)).Msg(text)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil || len(files) != 2 {
		t.Fatalf("files %q, %v", files, err)
	}
	found := 0
	for _, name := range files {
		content, err := os.ReadFile(name)
		if err != nil || len(content) > 1<<20 {
			t.Errorf("%s has %d bytes, %v", name, len(content), err)
		}
		found += bytes.Count(content, []byte(text))
	}
	if found != lines {
		t.Errorf("%d of %d lines are left", found, lines)
	}
}

// In etcd mode, a line has etcd's fields beside Conclave's.
func TestEtcdLogFields(t *testing.T) {
	s := settings(t)
	s.AsEtcd = true
	var out bytes.Buffer
	logger, err := node.NewLogger(s, &out)
	if err != nil {
		t.Fatal(err)
	}
	logger.Warn().Msg("text")
	var line map[string]string
	if err := json.Unmarshal(out.Bytes(), &line); err != nil {
		t.Fatal(err)
	}
	_, err = time.Parse("2006-01-02T15:04:05.000000Z0700", line["ts"])
	if err != nil || line["msg"] != "text" || line["message"] != "text" || line["time"] == "" || line["level"] != "warn" ||
		!strings.HasPrefix(line["caller"], "node/logger_test.go:") {
		t.Errorf("%s", &out)
	}
}

func TestOnlyTheFirstFatalErrorIsReported(t *testing.T) {
	logger := zerolog.New(io.Discard).Hook(node.FirstFatal())
	logger.WithLevel(zerolog.FatalLevel).Msg("first") // this form does not exit
	logger.Warn().Msg("other levels pass")
	reported := make(chan struct{})
	go func() {
		logger.WithLevel(zerolog.FatalLevel).Msg("second")
		close(reported)
	}()
	select {
	case <-reported:
		t.Error("a second fatal error was reported")
	case <-time.After(50 * time.Millisecond):
	}
}
