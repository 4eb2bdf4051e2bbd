package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// With a certificate, the default URLs are https. A YAML file may set it as well.
func TestDefaultURLsWithTLS(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.yaml")
	if err := os.WriteFile(file, []byte("auto-tls: true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args, environ       []string
		clients, etcd, peer string
	}{
		{nil, nil, "http://127.0.0.1:7400", "http://127.0.0.1:2379", "http://127.0.0.1:7401"},
		{[]string{"--auto-tls", "--peer-auto-tls"}, nil, "https://127.0.0.1:7400", "https://127.0.0.1:2379", "https://127.0.0.1:7401"},
		{[]string{"--auto-tls"}, nil, "https://127.0.0.1:7400", "https://127.0.0.1:2379", "http://127.0.0.1:7401"},
		{[]string{"--config-file", file}, nil, "https://127.0.0.1:7400", "https://127.0.0.1:2379", "http://127.0.0.1:7401"},
		{nil, []string{"CONCLAVE_AUTO_TLS=true"}, "https://127.0.0.1:7400", "https://127.0.0.1:2379", "http://127.0.0.1:7401"},
		{[]string{"--cert-file=a", "--key-file=b", "--listen-client-urls=https://h:1,http://h:1"}, nil, "https://h:1,http://h:1", "", "http://127.0.0.1:7401"},
	} {
		s, err := load(t, c.environ, c.args...)
		if err != nil || s.ListenClientURLs != c.clients || s.ListenEtcdURLs != c.etcd || s.ListenPeerURLs != c.peer {
			t.Errorf("%q %q: %q, %q, %q, %v", c.args, c.environ, s.ListenClientURLs, s.ListenEtcdURLs, s.ListenPeerURLs, err)
		}
	}
}

// http and https URLs with one address are one port, in either order.
func TestPorts(t *testing.T) {
	endpoints, err := Endpoints("http://a:1, https://b:1,https://a:1")
	if err != nil {
		t.Fatal(err)
	}
	ports := Ports(endpoints)
	if len(ports) != 2 || ports[0] != (Port{Address: "a:1", Plain: true, TLS: true}) || ports[1] != (Port{Address: "b:1", TLS: true}) {
		t.Errorf("%+v", ports)
	}
}

// A TLS flag that would have no effect, or that leaves a port open, ends the start.
func TestTLSMistakes(t *testing.T) {
	https := "--listen-client-urls=https://127.0.0.1:7400"
	pair := []string{https, "--cert-file=a", "--key-file=b"}
	with := func(args ...string) []string { return append(append([]string(nil), pair...), args...) }
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{https}, "require --cert-file and --key-file, which `conclave cert` generates, or --auto-tls"},
		{[]string{"--listen-client-urls=HTTPS://127.0.0.1:7400"}, "require --cert-file and --key-file"},
		{[]string{https, "--cert-file=a"}, "require --cert-file and --key-file"},
		{[]string{"--cert-file=a", "--key-file=b", "--listen-client-urls=http://h:1"}, "--cert-file only applies to https URLs: set --listen-client-urls"},
		{[]string{"--trusted-ca-file=a", "--listen-client-urls=http://h:1"}, "--trusted-ca-file only applies to https"},
		{with("--client-cert-auth"), "--client-cert-auth requires --trusted-ca-file"},
		{with("--client-crl-file=a"), "--client-crl-file requires --trusted-ca-file"},
		{with("--client-cert-allowed-cn=a"), "--client-cert-allowed-cn requires --trusted-ca-file"},
		{with("--trusted-ca-file=c", "--client-cert-allowed-cn=a", "--client-cert-allowed-hostname=b"), "cannot both be set"},
		{[]string{"--listen-client-urls=http://h:1", "--listen-etcd-urls=https://h:2"}, "https URLs in --listen-etcd-urls require"},
		{with("--auto-tls"), "--auto-tls and --cert-file cannot both be set"},
		{[]string{"--listen-peer-urls=https://h:1"}, "https URLs in --listen-peer-urls require --peer-cert-file and --peer-key-file"},
		{[]string{"--peer-cert-file=a", "--peer-key-file=b"}, "--peer-cert-file requires --peer-trusted-ca-file"},
		{[]string{"--peer-crl-file=a", "--listen-peer-urls=http://h:1"}, "--peer-crl-file only applies to https URLs: set --listen-peer-urls"},
		{[]string{"--peer-auto-tls", "--peer-trusted-ca-file=a"}, "--peer-auto-tls and --peer-trusted-ca-file cannot both be set"},
		{[]string{"--peer-auto-tls", "--initial-cluster=default=http://127.0.0.1:7401"}, "make them equal"},
		{with("--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"), "set --tls-min-version TLS1.2"},
		{with("--tls-min-version=TLS1.2", "--cipher-suites=TLS_RSA_WITH_RC4_128_SHA"), "unknown or insecure"},
		{with("--tls-min-version=TLS1.1"), "must be one of TLS1.2, TLS1.3"},
		{with("--tls-max-version=1.3"), "must be one of TLS1.2, TLS1.3"},
		{with("--tls-max-version=TLS1.2"), "set --tls-min-version TLS1.2"},
		{[]string{"--tls-min-version=TLS1.2"}, "only apply to https URLs"},
		{with("--self-signed-cert-validity=2"), "only applies with --auto-tls"},
		{[]string{"--auto-tls", "--self-signed-cert-validity=0"}, "must be 1 to 100"},
		{[]string{"--listen-debug-url=https://127.0.0.1:1"}, "must be an http URL"},
	} {
		_, err := load(t, nil, c.args...)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v: got %q, want one sentence with %q", c.args, err, c.want)
		}
	}
	if _, err := load(t, nil, with("--trusted-ca-file=c", "--client-cert-auth", "--client-crl-file=d", "--client-cert-allowed-cn=e,f",
		"--tls-min-version=TLS1.2", "--tls-max-version=TLS1.2", "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")...); err != nil {
		t.Error(err)
	}
}
