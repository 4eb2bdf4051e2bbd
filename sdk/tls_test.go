package conclave

import (
	"crypto/tls"
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

// An endpoint without a scheme is http, as before there was TLS, unless files for it are given. A
// scheme counts in any case.
func TestSchemeFollowsTLS(t *testing.T) {
	for _, c := range []struct {
		options []Option
		want    string
	}{
		{nil, "http://a:1 http://b:1 https://c:1"},
		{[]Option{WithTLS(&tls.Config{})}, "http://a:1 http://b:1 https://c:1"},
		{[]Option{WithTLSFiles("", "", "")}, "https://a:1 http://b:1 https://c:1"},
		{[]Option{WithTLS(nil)}, "http://a:1 http://b:1 https://c:1"},
	} {
		client, err := Dial(t.Context(), []string{"a:1", "http://b:1", "https://c:1"}, c.options...)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(client.Endpoints(), " "); got != c.want {
			t.Errorf("%d options: %s", len(c.options), got)
		}
		_ = client.Close()
	}
}

// Files that cannot be used fail the dial, with the parameter that names them.
func TestTLSFilesThatAreMissing(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing.pem")
	for want, option := range map[string]Option{
		"WithTLSFiles: caFile: file " + missing + " does not exist": WithTLSFiles(missing, "", ""),
		"certFile: file " + missing + " does not exist":             WithTLSFiles("", missing, missing),
		"must be set together":                                      WithTLSFiles("", "", missing),
	} {
		_, err := Dial(t.Context(), []string{"a:1"}, option)
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
