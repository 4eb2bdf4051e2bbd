package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// readFile takes the settings of a YAML file. A key is the name of a flag, or one of etcd's.
func (g *given) readFile(flags *pflag.FlagSet, file string, asEtcd bool) error {
	raw, err := fileutil.ReadText(file)
	if err != nil {
		return fmt.Errorf("cannot read --config-file: %w", err)
	}
	if slices.Contains(raw, 0) {
		return fmt.Errorf("--config-file %s %s", file, fileutil.NotText)
	}
	settings, err := parseYAML(raw)
	if errors.Is(err, errSecondDocument) {
		return fmt.Errorf("--config-file %s %w", file, err)
	} else if err != nil {
		if before, _, found := strings.Cut(string(raw), "\u00a0"); found {
			return fmt.Errorf("--config-file %s is not valid YAML: line %d has a non-breaking space, which is common in text copied from a web page; replace it with a space",
				file, strings.Count(before, "\n")+1)
		}
		return fmt.Errorf("--config-file %s is not valid YAML: %w", file, err)
	}
	empty := true
	for key, value := range settings {
		f := flags.Lookup(flagOfKey(key))
		switch {
		case strings.HasPrefix(key, "x-"): // a place for anchors
		case value.typed == nil && f != nil && f.Name == "auth-required":
			g.values[f.Name] = "" // Load rejects it
		case value.typed == nil:
			if f != nil && !asEtcd { // etcd's sample file has empty keys
				g.warn("--config-file %s: %s is empty, so its default applies: set it, or remove it", file, key)
			}
		case f != nil && f.Name != "config-file":
			g.values[f.Name], empty = value.valueFor(f, asEtcd), false
			if former := value.formerly(f); f.Value.Type() != "duration" && fmt.Sprint(g.values[f.Name]) != fmt.Sprint(former) {
				g.retyped[f.Name] = former
				g.warn("--config-file %s: %s is taken as written, but versions up to 0.3.0 read %q as %v; quote it to confirm", file, key, value.text, former)
			}
		case asEtcd && !strings.Contains(key, "-transport-security"): // as etcd does
			g.notes = append(g.notes, fmt.Sprintf("--config-file %s: unknown setting %q has no effect", file, key))
		default:
			return fmt.Errorf("--config-file %s: unknown setting %q", file, key)
		}
	}
	if empty {
		return fmt.Errorf("--config-file %s has no settings: check that it is the right file, or start without --config-file to use the defaults", file)
	}
	return nil
}

// checkBesideFile rejects the flags and variables that a file would make ineffective, because one may be a protection.
// etcd ignores them, so etcd mode only warns, except of --auth-required and --force-new-cluster. Ignoring the
// latter would leave a recovery undone, and applying it would split a cluster that has carried it without effect.
func (g *given) checkBesideFile(flags *pflag.FlagSet, environ []string, file string, asEtcd bool) error {
	var ignored []string
	forced, tolerated := "", asEtcd
	beside := func(source string, f *pflag.Flag, value string) {
		if f == nil || f.Name == "config-file" || g.agrees(f, value) {
			return
		}
		if on, _ := strconv.ParseBool(value); on && f.Name == "force-new-cluster" && g.values[f.Name] != true {
			forced = source
		}
		ignored, tolerated = append(ignored, source), tolerated && f.Name != "auth-required"
	}
	flags.Visit(func(f *pflag.Flag) { beside("--"+f.Name, f, f.Value.String()) })
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		for _, prefix := range []string{EnvPrefix, etcdPrefix} {
			if flag := flagOf(name, prefix); flag != "" && flag != "version" && (value != "" || flag == "auth-required") && !clientVariables().MatchString(name) {
				beside(name, flags.Lookup(flag), value)
			}
		}
	}
	if err := (&given{values: map[string]any{}}).readVariables(flags, environ); err != nil { // only for its errors
		return err
	}
	if forced != "" {
		return fmt.Errorf("%s cannot be combined with --config-file: remove it, and set `force-new-cluster: true` in %s for one start", forced, file)
	}
	slices.Sort(ignored)
	switch sources := strings.Join(ignored, ", "); {
	case ignored == nil:
	case tolerated:
		g.warn("%s: ignored, because only --config-file applies: move the settings to %s", sources, file)
	default:
		return fmt.Errorf("%s would have no effect, because only --config-file applies: move the settings to %s, or remove them", sources, file)
	}
	return nil
}

// agrees reports whether the file gives a flag the value that it has beside the file, or leaves it at that default.
func (g *given) agrees(f *pflag.Flag, value string) bool {
	if on, err := strconv.ParseBool(value); err == nil && f.Value.Type() == "bool" {
		value = strconv.FormatBool(on)
	}
	if inFile, set := g.values[f.Name]; set {
		return fmt.Sprint(inFile) == value
	}
	return f.DefValue == value
}

// checkRetyped fails if a value that versions up to 0.3.0 read differently would leave their directory
// behind.
func (g *given) checkRetyped(flags *pflag.FlagSet, s Server) error {
	former := s
	if err := decode(flags, g.retyped, &former); err != nil {
		return nil // those versions rejected the file
	}
	if g.retyped["name"] != nil && !g.has("data-dir") {
		former.DataDir = ""
		former.fill()
	}
	for _, dirs := range [][2]string{{former.DataDir, s.DataDir}, {former.WALDir, s.WALDir}} {
		if _, err := os.Stat(dirs[0]); err == nil && dirs[0] != dirs[1] {
			return fmt.Errorf("--config-file: versions up to 0.3.0 used the directory %s for this file, not %s: to keep it, write the name or path as they read it; otherwise put the value in quotes", dirs[0], dirs[1])
		}
	}
	return nil
}

// etcdKeys are the keys of etcd's file that are not called like their flags.
var etcdKeys = map[string]string{
	"client-transport-security.allowed-cn":                    "client-cert-allowed-cn",
	"client-transport-security.allowed-hostname":              "client-cert-allowed-hostname",
	"peer-transport-security.allowed-cn":                      "peer-cert-allowed-cn",
	"peer-transport-security.allowed-hostname":                "peer-cert-allowed-hostname",
	"socket-options.reuse-port":                               "socket-reuse-port",
	"socket-options.reuse-address":                            "socket-reuse-address",
	"discovery-config.token":                                  "discovery-token",
	"discovery-config.client.endpoints":                       "discovery-endpoints",
	"discovery-config.client.dial-timeout":                    "discovery-dial-timeout",
	"discovery-config.client.request-timeout":                 "discovery-request-timeout",
	"discovery-config.client.keepalive-time":                  "discovery-keepalive-time",
	"discovery-config.client.keepalive-timeout":               "discovery-keepalive-timeout",
	"discovery-config.client.secure.insecure-transport":       "discovery-insecure-transport",
	"discovery-config.client.secure.insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
	"discovery-config.client.secure.cert":                     "discovery-cert",
	"discovery-config.client.secure.key":                      "discovery-key",
	"discovery-config.client.secure.cacert":                   "discovery-cacert",
	"discovery-config.client.auth.username":                   "discovery-user",
	"discovery-config.client.auth.password":                   "discovery-password",
}

func flagOfKey(key string) string {
	if flag, known := etcdKeys[key]; known {
		return flag
	}
	if name, found := strings.CutPrefix(key, "client-transport-security."); found {
		return name
	}
	if name, found := strings.CutPrefix(key, "peer-transport-security."); found {
		return "peer-" + name
	}
	return key
}
