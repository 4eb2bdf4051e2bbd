package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// etcd mode starts with what etcd starts with, and logs what it changes. `conclave server` rejects it.
func TestEtcdModeTolerates(t *testing.T) {
	const https = "--listen-client-urls=https://127.0.0.1:1 --cert-file=a --key-file=b "
	const peers = "--listen-peer-urls=https://127.0.0.1:2 "
	const safe = "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
	for args, says := range map[string]string{
		"--tls-min-version=TLS1.2 --tls-max-version=TLS1.3 " + safe: "",
		https + safe: "",
		https + safe + ",TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305":          "",
		https + safe + ",TLS_RSA_WITH_AES_128_GCM_SHA256":                 "not offered: TLS_RSA_WITH_AES_128_GCM_SHA256",
		https + "--cipher-suites=TLS_RSA_WITH_AES_128_GCM_SHA256":         "only insecure",
		https + "--tls-max-version=TLS1.2":                                "",
		https + "--tls-min-version=":                                      "",
		https + "--auto-tls":                                              "--auto-tls: ignored",
		https + "--client-cert-auth":                                      "all CAs that this system trusts",
		https + "--client-crl-file=c":                                     "--client-crl-file: ignored",
		"--self-signed-cert-validity=10":                                  "has no effect",
		"--auto-tls --self-signed-cert-validity=1000":                     "using the maximum",
		"--client-cert-auth --trusted-ca-file=a":                          "connect without TLS",
		"--listen-client-urls=http://127.0.0.1:1 --auto-tls":              "connect without TLS",
		"--peer-auto-tls --initial-cluster=default=http://localhost:2380": "nodes connect without TLS",
		peers + "--peer-cert-file=a --peer-key-file=b":                    "against the system's CAs",
		peers + "--peer-auto-tls --peer-trusted-ca-file=a":                "--peer-trusted-ca-file: ignored",
		"--bcrypt-cost=20":                                                "using 16",
		"--auth-token-ttl=0":                                              "using 43200",
		"--cors=example.com":                                              "is ignored",
		"--initial-cluster-token=":                                        "",
	} {
		s, err := loadEtcd(t, nil, strings.Fields(args)...)
		if log := strings.Join(append(s.Notes, s.Warnings...), "\n"); err != nil || !strings.Contains(log, says) || says == "" && log != "" {
			t.Errorf("%s: %v, and the log has %q; want %q", args, err, log, says)
		}
		if _, err := load(t, nil, strings.Fields(args)...); err == nil {
			t.Errorf("conclave server accepts %s", args)
		}
	}
}

func TestURLMessages(t *testing.T) {
	for args, want := range map[string]string{
		"--listen-metrics-urls=https://127.0.0.1:2381": "https URLs in --listen-metrics-urls require",
		"--listen-peer-urls=unix://localhost:2380":     "Unix sockets are supported for clients only",
		"--listen-peer-urls=unixs://localhost:2380":    "Unix sockets are supported for clients only",
	} {
		if _, err := loadEtcd(t, nil, args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
	if s, err := loadEtcd(t, nil, "--auto-tls", "--listen-client-urls=unixs://localhost:2379"); err != nil || !s.TLS.AutoTLS {
		t.Errorf("a socket with TLS: %v", err)
	}
	s, err := load(t, nil, "--auto-tls", "--advertise-client-urls=http://a:7400")
	if err != nil || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "--advertise-client-urls has http://a:7400") {
		t.Errorf("an advertised URL without TLS: %q, %v", s.Warnings, err)
	}
}

func TestFlagsBesideFile(t *testing.T) {
	file := savedFile(t, "name: n1\n")
	environ, args := []string{"ETCD_LOG_LEVEL=warn", "CONCLAVE_ENDPOINTS=x"}, []string{"--config-file", file, "--name=n1", "--data-dir=d"}
	if _, err := load(t, environ, args...); err == nil || !strings.HasPrefix(err.Error(), "--data-dir, ETCD_LOG_LEVEL would have no effect") {
		t.Errorf("outside etcd mode: %v", err)
	}
	s, err := loadEtcd(t, environ, args...)
	if err != nil || len(s.Warnings) != 1 || !strings.HasPrefix(s.Warnings[0], "--data-dir, ETCD_LOG_LEVEL: ignored") {
		t.Errorf("%q, %v", s.Warnings, err)
	}
	_, byFlag := load(t, nil, "--config-file", file, "--force-new-cluster")
	_, byVariable := loadEtcd(t, []string{"ETCD_FORCE_NEW_CLUSTER=true"}, "--config-file", file)
	for _, err := range []error{byFlag, byVariable} {
		if err == nil || !strings.Contains(err.Error(), "`force-new-cluster: true` in "+file) {
			t.Errorf("got %v", err)
		}
	}
	if s, err := load(t, nil, "--config-file", savedFile(t, "force-new-cluster: true\n"), "--force-new-cluster"); err != nil || !s.ForceNewCluster {
		t.Errorf("set in both places: %v", err)
	}
}

func TestBitnamiVolume(t *testing.T) {
	t.Chdir(t.TempDir())
	volume := t.TempDir()
	if err := os.Mkdir("old.etcd", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, dir, volume, want string }{
		{"new", "", volume, filepath.Join(volume, "data")},
		{"new", "set", volume, "set"},
		{"new", "", filepath.Join(volume, "missing"), ""},
		{"old", "", volume, ""},
	} {
		s := Server{Name: c.name, DataDir: c.dir}
		if new(given).useBitnamiVolume(&s, c.volume); s.DataDir != c.want {
			t.Errorf("%+v: %q", c, s.DataDir)
		}
	}
}
