package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/security/openports"
)

func loadEtcd(t *testing.T, environ []string, args ...string) (Server, error) {
	t.Helper()
	flags := pflag.NewFlagSet("etcd", pflag.ContinueOnError)
	flags.Usage = func() {}
	Flags(flags, EtcdDefault())
	if err := flags.Parse(args); err != nil {
		return Server{}, err
	}
	return Load(flags, environ, EtcdDefault())
}

// Each flag of etcd's help is accepted with a value that is not its default. It changes the
// setting after "sets", or there is a line with the words after "says".
func TestEtcdFlags(t *testing.T) {
	table, err := os.ReadFile("testdata/etcd-flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	rows := strings.Split(strings.TrimSpace(string(table)), "\n")
	if len(rows) != 113 {
		t.Errorf("the table has %d flags, etcd's help 113", len(rows))
	}
	for _, row := range rows {
		args, want, _ := strings.Cut(row, " | ")
		t.Run(args, func(t *testing.T) {
			s, err := loadEtcd(t, nil, strings.Fields(args)...)
			if err != nil {
				t.Fatal(err)
			}
			notes := strings.Join(s.Notes, "\n")
			kind, what, _ := strings.Cut(want, " ")
			switch kind {
			case "sets":
				path, value, _ := strings.Cut(what, "=")
				field := reflect.ValueOf(s)
				for _, name := range strings.Split(path, ".") {
					if field = field.FieldByName(name); !field.IsValid() {
						t.Fatalf("there is no setting %s", path)
					}
				}
				if got := fmt.Sprint(field.Interface()); got != value {
					t.Errorf("%s is %q, want %q", path, got, value)
				}
				if notes != "" {
					t.Errorf("it has an effect, but the log says %q", notes)
				}
			case "says":
				if !strings.Contains(notes, what) {
					t.Errorf("the log says %q, want %q", notes, what)
				}
			case "nothing": // nobody would notice a difference
				if notes != "" {
					t.Errorf("the log says %q, want nothing", notes)
				}
			default:
				t.Errorf("the table does not say what the flag does: %q", want)
			}
		})
	}
}

// A program called etcd has etcd's ports and directory.
func TestEtcdDefault(t *testing.T) {
	s, err := loadEtcd(t, nil, "--name", "n1")
	if err != nil {
		t.Fatal(err)
	}
	if s.DataDir != "n1.etcd" || s.ListenClientURLs != "http://localhost:2379" || s.ListenPeerURLs != "http://localhost:2380" || s.ListenEtcdURLs != "" {
		t.Errorf("%+v", s)
	}
}

// A variable of etcd counts where neither the flag nor Conclave's variable is given.
func TestEtcdVariables(t *testing.T) {
	environ := []string{"ETCD_NAME=a", "ETCD_SNAPSHOT_COUNT=70", "ETCD_LOG_LEVEL=warn", "CONCLAVE_LOG_LEVEL=error",
		"ETCD_DATA_DIR=", "ETCD_NO_SUCH_THING=secret", "ETCD_MAX_WALS=9", "ETCDCTL_API=3",
		"ETCD_CFG_LOG_FORMAT=json", "ETCD_ON_K8S=yes",
		"ETCD_SERVICE_HOST=10.0.0.1", "ETCD_PORT_2379_TCP=tcp://10.0.0.1:2379",
		"CONCLAVE_SERVICE_HOST=10.0.0.1", "CONCLAVE_PORT=tcp://10.0.0.1:7400", "CONCLAVE_PORT_7400_TCP_ADDR=10.0.0.1",
		"CONCLAVE_CLIENTS_SERVICE_PORT_HTTP=7400"}
	s, err := load(t, environ, "--snapshot-count", "80")
	if err != nil {
		t.Fatal(err)
	}
	if s.Name != "a" || s.SnapshotCount != 80 || s.LogLevel != "error" || s.LogFormat != "json" || s.DataDir != "a.conclave" {
		t.Errorf("%+v", s)
	}
	want := []string{
		"settings are taken from ETCD_CFG_LOG_FORMAT, ETCD_MAX_WALS, ETCD_NAME",
		"a flag or a CONCLAVE_ environment variable overrides ETCD_LOG_LEVEL, ETCD_SNAPSHOT_COUNT",
		"ignoring ETCD_NO_SUCH_THING: no such etcd setting",
		"--max-wals has no effect: old log files are deleted automatically",
	}
	if !slices.Equal(s.Notes, want) {
		t.Errorf("the log says\n%s\nwant\n%s", strings.Join(s.Notes, "\n"), strings.Join(want, "\n"))
	}
	for _, variable := range []string{"ETCD_ROOT_PASSWORD=x", "ETCD_START_FROM_SNAPSHOT=yes"} {
		if _, err := load(t, []string{variable}); err == nil || strings.Contains(err.Error(), "=x") {
			t.Errorf("%s: %v, want a refusal without its value", variable, err)
		}
	}
}

func TestVariablesBesideAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "conclave.yaml")
	if err := os.WriteFile(file, []byte("name: n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for variable, want := range map[string]string{
		"CONCLAVE_AUTH_REQUIRED=true": "CONCLAVE_AUTH_REQUIRED would have no effect",
		"CONCLAVE_AUTH_REQUIRED=":     "CONCLAVE_AUTH_REQUIRED would have no effect",
		"CONCLAVE_AUTH_REQUIRE=true":  "unknown flag",
		"ETCD_ROOT_PASSWORD=x":        "ETCD_ROOT_PASSWORD is not supported",
	} {
		_, native := load(t, []string{variable}, "--config-file", file)
		_, asEtcd := loadEtcd(t, []string{variable}, "--config-file", file)
		for _, err := range []error{native, asEtcd} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", variable, err)
			}
		}
	}
	harmless := []string{"CONCLAVE_ENDPOINTS=http://127.0.0.1:7400", "CONCLAVE_NAME=n1", "CONCLAVE_LOG_LEVEL=info", "ETCD_VERSION=3.5", "CONCLAVE_SERVICE_PORT=7400"}
	if s, err := load(t, harmless, "--config-file", file); err != nil || len(s.Warnings) != 0 {
		t.Errorf("the warnings are %q: %v", s.Warnings, err)
	}
}

// Promise A4: no port on the network bypasses the certificates that a flag asks for.
func TestPlainURLBesideCertificates(t *testing.T) {
	const clients = " --client-cert-auth --cert-file=c --key-file=k --trusted-ca-file=a"
	for args, rejected := range map[string]bool{
		"--listen-client-urls=https://10.0.0.1:2379,http://10.0.0.1:4001 --auth-required" + clients:          true,
		"--listen-client-urls=https://10.0.0.1:2379 --listen-client-http-urls=http://0.0.0.0:4001" + clients: true,
		"--listen-client-urls=http://0.0.0.0:2379" + clients:                                                 true,
		"--listen-peer-urls=http://10.0.0.1:2380 --peer-client-cert-auth":                                    true,
		"--listen-client-urls=https://10.0.0.1:2379,http://127.0.0.1:4001" + clients:                         false,
		"--listen-client-urls=http://0.0.0.0:2379":                                                           false,
	} {
		flags := append(strings.Fields(args), "--advertise-client-urls=http://10.0.0.1:2379")
		if _, err := loadEtcd(t, nil, flags...); strings.Contains(fmt.Sprint(err), "cert-auth cannot apply") != rejected || !rejected && err != nil {
			t.Errorf("%s: %v", args, err)
		}
		if _, err := loadEtcd(t, []string{openports.Variable + "=yes"}, flags...); err != nil {
			t.Errorf("%s: %v despite the variable", args, err)
		}
	}
}

// etcd's file has keys below others, lists, nanoseconds, and keys without a value.
func TestEtcdFile(t *testing.T) {
	const text = `
name: 'n1'
data-dir:
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:2380,http://127.0.0.2:2380
cors:
watch-progress-notify-interval: 5000000000
discovery-fallback: 'proxy'
proxy: 'off'
strict-reconfig-check: false
enable-pprof: true
client-transport-security:
  cert-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
peer-transport-security:
  allowed-cn:
    - a
    - b
  peer-auto-tls:
self-signed-cert-validity: 1
log-level: DEBUG
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites: [TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384]
tls-min-version: TLS1.2
tls-max-version: TLS1.3
`
	file := savedFile(t, text)
	s, err := loadEtcd(t, nil, "--config-file", file)
	if err != nil || !strings.Contains(strings.Join(s.Warnings, "\n"), "--peer-cert-allowed-cn: ignored") {
		t.Errorf("a list below another key: %q, %v", s.Warnings, err)
	}
	file = savedFile(t, strings.ReplaceAll(text, "  allowed-cn:\n    - a\n    - b\n", "")+"\nno-such-key: 5\n")
	if s, err = loadEtcd(t, nil, "--config-file", file); err != nil {
		t.Fatal(err)
	}
	if s.Name != "n1" || s.DataDir != "n1.etcd" || s.HeartbeatInterval != 100 || s.WatchProgressNotifyInterval.Seconds() != 5 || s.LogLevel != "debug" {
		t.Errorf("%+v", s)
	}
	if notes := strings.Join(s.Notes, "\n"); !strings.Contains(notes, `unknown setting "no-such-key" has no effect`) {
		t.Errorf("the log says %s", notes)
	}
	if _, err := load(t, nil, "--config-file", file); err == nil || !strings.Contains(err.Error(), `unknown setting "no-such-key"`) {
		t.Errorf("as a node of Conclave: %v", err)
	}
	file = savedFile(t, "client-transport-security: {cert-fil: x}\n")
	if _, err := loadEtcd(t, nil, "--config-file", file); err == nil || !strings.Contains(err.Error(), "cert-fil") {
		t.Errorf("a slip that opens a port: %v", err)
	}
}

// The image for kubeadm scrubs, unless the pod's flags or variables turn that off.
func TestEtcdImageScrubs(t *testing.T) {
	image, err := os.ReadFile("../../deploy/Dockerfile.etcd")
	if err != nil {
		t.Fatal(err)
	}
	var environ []string
	for line := range strings.Lines(string(image)) {
		if variable, ok := strings.CutPrefix(strings.TrimSpace(line), "ENV "); ok {
			environ = append(environ, variable)
		}
	}
	if s, err := loadEtcd(t, environ); err != nil || s.CorruptCheckTime != Default().CorruptCheckTime {
		t.Errorf("the interval is %v: %v", s.CorruptCheckTime, err)
	}
	if s, err := loadEtcd(t, environ, "--corrupt-check-time=0"); err != nil || s.CorruptCheckTime != 0 {
		t.Errorf("with a flag, the interval is %v: %v", s.CorruptCheckTime, err)
	}
	if s, err := loadEtcd(t, append(environ, "CONCLAVE_CORRUPT_CHECK_TIME=0")); err != nil || s.CorruptCheckTime != 0 {
		t.Errorf("with a variable, the interval is %v: %v", s.CorruptCheckTime, err)
	}
}

// The name of this flag ends like a variable that Kubernetes sets.
func TestVariableThatEndsInPort(t *testing.T) {
	for _, name := range []string{"CONCLAVE_SOCKET_REUSE_PORT", "ETCD_SOCKET_REUSE_PORT"} {
		if _, err := load(t, []string{name + "=bad"}); err == nil {
			t.Errorf("%s is ignored", name)
		}
	}
}

// A command under `conclave lock` or `queue take` may start a server.
func TestVariablesOfAParentCommand(t *testing.T) {
	if _, err := load(t, []string{"CONCLAVE_HOLDS=a", "CONCLAVE_HEADER_TRACE=b", "CONCLAVE_ROUND=1", "CONCLAVE_PARTITIONS=1"}); err != nil {
		t.Error(err)
	}
}
