package config

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func loadYAML(t *testing.T, text string) (Server, error) {
	t.Helper()
	if err := os.WriteFile("node.yaml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	Flags(flags, Default())
	return Load(flags, []string{"CONCLAVE_CONFIG_FILE=node.yaml"}, Default())
}

func TestScalarsAsWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, text := range []string{"010", "1.10", "1e3", "0x1f", "true", "2026-01-01", "1_000", "12345678901234567890123"} {
		s, err := loadYAML(t, "---\nname: &n "+text+"\nzone: *n\ndata-dir: d\nhost-whitelist: [*n, "+text+"]\n---\n# nothing\n")
		if err != nil || s.Name != text || s.Zone != text || s.HostWhitelist != text+","+text {
			t.Errorf("%s: name %q, zone %q, hosts %q, %v", text, s.Name, s.Zone, s.HostWhitelist, err)
		}
	}
	s, err := loadYAML(t, "data-shards: 010\nsnapshot-count: 1e5\ndns-ttl: 5000000000\nfinalize-after: 0\nconsole: false\nauto-compaction-retention: 10_000\nzone:\n")
	if err != nil || s.DataShards != 10 || s.SnapshotCount != 1e5 || s.DNS.TTL != 5*time.Second || s.FinalizeAfter != 0 || s.Console || s.Zone != "" {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestBadValuesHaveAnExample(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{
		"name: a\n---\nzone: b":    "has a second YAML document",
		"name: a\n---\ntext":       "has a second YAML document",
		"dns-ttl: 5":               `--dns-ttl "5": must be a duration with a unit, such as 5s`,
		"corrupt-check-time: 300":  `--corrupt-check-time "300": must be a duration with a unit, such as 5s`,
		"corrupt-check-time: 1.5":  "must be a duration with a unit",
		"initial-cluster: [[a=b]]": "an item of initial-cluster must be a single value",
		"initial-cluster:\n- a: b": "an item of initial-cluster must be a single value",
		"console: maybe":           `--console "maybe": must be true or false`,
		"quota-backend-bytes: 8GB": `--quota-backend-bytes "8GB": must be a size such as 8GiB`,
		"election-timeout: 1s":     `--election-timeout "1s": must be a whole number without a unit, such as 600`,
	} {
		if _, err := loadYAML(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// A node must not start empty beside the directory that an earlier version made for the same file.
func TestDirectoryOfARetypedName(t *testing.T) {
	t.Chdir(t.TempDir())
	s, err := loadYAML(t, "name: 010")
	if err != nil || !slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.Contains(w, `read "010" as 8`) }) {
		t.Errorf("%q, %v", s.Warnings, err)
	}
	if err := os.Mkdir("8.conclave", 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := loadYAML(t, "name: 010"); err == nil || !strings.Contains(err.Error(), "8.conclave") {
		t.Errorf("got %v", err)
	}
	if err := os.Mkdir("1.conclave", 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := loadYAML(t, "name: true"); err == nil || !strings.Contains(err.Error(), "1.conclave") {
		t.Errorf("got %v", err)
	}
	if _, err := loadYAML(t, `name: "010"`); err != nil {
		t.Error(err)
	}
}

func TestUnitsAndAnchors(t *testing.T) {
	t.Chdir(t.TempDir())
	s, err := loadYAML(t, "x-long: &long 7d\nfinalize-after: *long\nconsole: off\nauth-required: yes\nquota-backend-bytes: 8Gi\nmemory-limit: 1Gi")
	if err != nil || s.FinalizeAfter != 7*24*time.Hour || s.Console || !s.Auth.AuthRequired || s.QuotaBackendBytes != 8<<30 || len(s.Warnings) > 0 {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestEmptySettings(t *testing.T) {
	t.Chdir(t.TempDir())
	_, inFile := loadYAML(t, "name: n1\nauth-required:")
	_, quoted := loadYAML(t, `auth-required: ""`)
	_, variable := load(t, []string{"CONCLAVE_AUTH_REQUIRED="})
	for i, err := range []error{inFile, quoted, variable} {
		if err == nil || !strings.Contains(err.Error(), "auth-required is empty") {
			t.Errorf("case %d: %v", i, err)
		}
	}
	if s, err := loadYAML(t, "name: n1\nclient-cert-auth:"); err != nil || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "client-cert-auth is empty") {
		t.Errorf("%q, %v", s.Warnings, err)
	}
}
