package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDNSSettings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "conclave.yaml")
	yaml := "listen-dns-urls: udp://[::1]:8600\ndns-domain: Consul.\ndns-user: dns\ndns-ttl: 5s\ndns-max-stale: 1m\n"
	if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	want := DNS{ListenURLs: "udp://[::1]:8600", Domain: "consul", User: "dns", TTL: 5 * time.Second, MaxStale: time.Minute}
	for _, source := range []struct{ environ, args []string }{
		{args: []string{"--listen-dns-urls=udp://[::1]:8600", "--dns-domain=Consul.", "--dns-user=dns", "--dns-ttl=5s", "--dns-max-stale=1m"}},
		{environ: []string{
			"CONCLAVE_LISTEN_DNS_URLS=udp://[::1]:8600", "CONCLAVE_DNS_DOMAIN=Consul.", "CONCLAVE_DNS_USER=dns", "CONCLAVE_DNS_TTL=5s", "CONCLAVE_DNS_MAX_STALE=1m",
		}},
		{args: []string{"--config-file", file}},
	} {
		if s, err := load(t, source.environ, source.args...); err != nil || s.DNS != want || len(s.Warnings) > 0 {
			t.Errorf("%v: got %+v, %q, %v", source, s.DNS, s.Warnings, err)
		}
	}
}

func TestDNSMistakes(t *testing.T) {
	for flag, want := range map[string]string{
		"--listen-dns-urls=127.0.0.1:8600":         "is not a URL such as udp://",
		"--listen-dns-urls=tcp://127.0.0.1:8600":   "serves both UDP and TCP",
		"--listen-dns-urls=udp://:8600":            "is not a URL",
		"--listen-dns-urls=udp://127.0.0.1:8600/x": "is not a URL",
		"--listen-dns-urls=udp://127.0.0.1":        "has no valid port",
		"--listen-dns-urls=udp://127.0.0.1:86000":  "has no valid port",
		"--dns-domain=":                            "must be a domain name",
		"--dns-domain=.conclave":                   "must be a domain name",
		"--dns-ttl=500ms":                          "must be whole seconds",
		"--dns-ttl=-1s":                            "must be whole seconds",
		"--dns-max-stale=1s":                       "must be at least 2s",
		"--dns-max-stale=-1m":                      "must be at least 2s",
	} {
		if _, err := load(t, nil, flag); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", flag, err, want)
		}
	}
	const want = "--dns-user has no effect without --listen-dns-urls"
	if s, err := load(t, nil, "--dns-user=dns"); err != nil || !slices.Contains(s.Warnings, want) {
		t.Errorf("got %q, %v; want %q", s.Warnings, err, want)
	}
}
