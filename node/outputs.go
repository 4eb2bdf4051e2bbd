package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/conclavehq/conclave/internal/config"
)

// outputs returns where the log goes: the names in --log-outputs are etcd's.
func outputs(settings *config.Server, standard io.Writer) ([]io.Writer, error) {
	var (
		writers []io.Writer
		files   []string
	)
	for _, name := range slices.Compact(config.URLs(settings.LogOutputs)) {
		switch name {
		case "default", "stderr", "systemd/journal": // systemd writes it to the journal
			writers = append(writers, standard)
		case "stdout":
			writers = append(writers, os.Stdout)
		default:
			files = append(files, name)
		}
	}
	if settings.EnableLogRotation && len(files) != 1 {
		return nil, fmt.Errorf("--enable-log-rotation requires exactly one file in --log-outputs, not %d", len(files))
	}
	for _, name := range files {
		// It must be possible to write to the file from the beginning.
		file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			return nil, fmt.Errorf("--log-outputs: %w", err)
		}
		if !settings.EnableLogRotation {
			writers = append(writers, file)
			continue
		}
		rotating := &lumberjack.Logger{Filename: name}
		if err := errors.Join(file.Close(), json.Unmarshal([]byte(settings.LogRotation), rotating)); err != nil {
			return nil, fmt.Errorf(`--log-rotation-config-json: must be a JSON object such as {"maxsize": 100}: %w`, err)
		}
		writers = append(writers, rotating)
	}
	return writers, nil
}
