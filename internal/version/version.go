// Package version has the program's version and the commit that it was built from.
package version

import (
	"regexp"
	"runtime/debug"
)

// Version is the program's version. A release build sets it with
// -ldflags '-X github.com/conclavehq/conclave/internal/version.Version=v1.2.3'.
var Version = "0.8.0"

// built is the commit as `make build` sets it, which works where the go command finds none.
var built string

// pseudo is what go install calls a version without a tag; it ends with the commit.
var pseudo = regexp.MustCompile(`^v.*-\d{14}-([0-9a-f]{12})$`)

// Commit returns the commit that the program was built from, with "-dirty" if files were
// changed since, or "unknown".
func Commit() string {
	if built != "" {
		return built
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return commit(info)
}

func commit(info *debug.BuildInfo) string {
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if revision := settings["vcs.revision"]; revision != "" {
		if settings["vcs.modified"] == "true" {
			revision += "-dirty"
		}
		return revision
	}
	if m := pseudo.FindStringSubmatch(info.Main.Version); m != nil {
		return m[1]
	}
	if info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version // a tag
	}
	return "unknown"
}
