package config

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/spf13/pflag"
)

var update = flag.Bool("update", false, "write docs/configuration.md instead of checking it")

// flagGroups orders the flags of docs/configuration.md. Descriptions and defaults come from Flags.
var flagGroups = []struct{ title, flags string }{
	{"Node and data directory", "name zone data-dir wal-dir config-file"},
	{"Listen addresses and ports", `listen-client-urls advertise-client-urls listen-client-http-urls listen-etcd-urls
		listen-peer-urls initial-advertise-peer-urls listen-metrics-urls listen-debug-url socket-reuse-port cors host-whitelist console`},
	{"Cluster bootstrap", "initial-cluster initial-cluster-state initial-cluster-token data-shards force-new-cluster accept-data-loss"},
	{"Upgrades", "finalize-after"},
	{"Discovery", `discovery-srv discovery-srv-name discovery-endpoints discovery-token discovery-user discovery-password
		discovery-cacert discovery-cert discovery-key discovery-insecure-transport discovery-insecure-skip-tls-verify discovery`},
	{"Raft timeouts and log compaction", "heartbeat-interval election-timeout snapshot-count snapshot-catchup-entries"},
	{"Memory, disk space, history compaction and corruption checks", `min-free-space memory-limit quota-backend-bytes auto-compaction-mode
		auto-compaction-retention journal-retention corrupt-check-time compact-hash-check-time`},
	{"Client TLS and mTLS", `cert-file key-file trusted-ca-file client-cert-auth client-cert-optional client-crl-file client-cert-allowed-cn
		client-cert-allowed-hostname auto-tls`},
	{"Peer TLS", `peer-cert-file peer-key-file peer-trusted-ca-file peer-client-cert-auth peer-client-cert-file peer-client-key-file
		peer-skip-client-san-verification peer-crl-file peer-cert-allowed-cn peer-cert-allowed-hostname peer-auto-tls`},
	{"TLS versions and cipher suites", "tls-min-version tls-max-version cipher-suites self-signed-cert-validity"},
	{"Authentication", "auth-required auth-issuers auth-token auth-token-ttl bcrypt-cost audit-log"},
	{"DNS for services", "listen-dns-urls dns-domain dns-user dns-ttl dns-max-stale"},
	{"Logging", "log-level log-format log-outputs enable-log-rotation log-rotation-config-json"},
	{"etcd API", `etcd-namespace max-txn-ops max-request-bytes max-concurrent-streams watch-progress-notify-interval
		grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout enable-grpc-gateway feature-gates`},
}

// TestReference checks that docs/configuration.md is current. `make generate` runs it with -update.
func TestReference(t *testing.T) {
	const page = "../../docs/configuration.md"
	flags, etcd := pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	Flags(flags, Default())
	Flags(etcd, EtcdDefault())

	listed := []string{"debug"} // the template describes it
	var tables strings.Builder
	for _, group := range flagGroups {
		fmt.Fprintf(&tables, "## %s\n\n| Flag, environment variable, YAML key | Default | Description |\n|---|---|---|\n", group.title)
		for _, name := range strings.Fields(group.flags) {
			f := flags.Lookup(name)
			if f == nil || f.Usage == "" {
				t.Fatalf("--%s does not exist, or has no usage text", name)
			}
			listed = append(listed, name)
			tables.WriteString(flagRow(f, etcd.Lookup(name).DefValue))
		}
		tables.WriteString("\n")
	}
	var ignored, gateRows []string
	for _, u := range unusedFlags {
		listed, ignored = append(listed, u.name), append(ignored, "`--"+u.name+"`")
	}
	slices.Sort(ignored)
	for _, g := range gates {
		if g.flag != "" {
			listed, gateRows = append(listed, g.flag), append(gateRows, fmt.Sprintf("| `--%s` | `%s` |", g.flag, g.name))
		}
	}
	flags.VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(listed, f.Name) {
			t.Errorf("add --%s to flagGroups", f.Name)
		}
	})

	var want strings.Builder
	err := template.Must(template.ParseFiles("testdata/configuration.tmpl")).Execute(&want, map[string]string{
		"Tables": tables.String(), "Ignored": wrapList(ignored), "Gates": strings.Join(gateRows, "\n"),
	})
	if err == nil && *update {
		err = os.WriteFile(page, []byte(want.String()), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != want.String() {
		t.Errorf("docs/configuration.md is stale; run `make generate` (%v)", err)
	}
}

// flagRow returns the table row of a flag. A default that the usage text describes moves to its column.
func flagRow(f *pflag.Flag, etcdDefault string) string {
	names := fmt.Sprintf("`--%s`<br>`%s`", f.Name, variable(f.Name))
	if f.Name != "config-file" {
		names += "<br>`" + f.Name + "`"
	}
	code := func(value string) string {
		if value == "" {
			return "none"
		}
		return "`" + value + "`"
	}
	usage, value, described := strings.Cut(f.Usage, " (default: ")
	if value = strings.TrimSuffix(value, ")"); !described {
		value = code(f.DefValue)
	}
	if etcdDefault != f.DefValue {
		value += "; etcd mode: " + code(etcdDefault)
	}
	return fmt.Sprintf("| %s | %s | %s |\n", names, value, usage)
}

// wrapList joins items with commas, in lines of at most 100 columns.
func wrapList(items []string) string {
	lines := []string{items[0]}
	for _, item := range items[1:] {
		last := &lines[len(lines)-1]
		if *last += ","; len(*last)+len(item)+2 > 100 {
			lines = append(lines, item)
		} else {
			*last += " " + item
		}
	}
	return strings.Join(lines, "\n")
}
