package secure_test

import (
	"encoding/binary"
	"os"
	"testing"
	"unicode/utf16"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// Certificates and keys count however an editor or a shell saved them.
func TestSavedFiles(t *testing.T) {
	for name, save := range map[string]func(string) []byte{
		"byte order mark": func(text string) []byte { return []byte("\ufeff" + text) },
		"UTF-16": func(text string) (out []byte) {
			for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
				out = binary.LittleEndian.AppendUint16(out, unit)
			}
			return out
		},
	} {
		s := newSite(t)
		for _, file := range []string{"n1.pem", "n1-key.pem", "ca.pem", "revoked.pem"} {
			text, err := os.ReadFile(s.path(file))
			if err != nil {
				t.Fatal(err)
			}
			s.put(file, save(string(text)))
		}
		client := s.issue(authority.Client("billing", year))
		if err := greeted(serve(t, secure.Gate{TLS: s.port(s.config(secure.Clients))}), &client); err != nil {
			t.Errorf("%s: a port: %v", name, err)
		}
		files := secure.Files{Cert: s.path("n1.pem"), Key: s.path("n1-key.pem"), CA: s.path("ca.pem")}
		if _, err := secure.ForClient(files, secure.Files{CA: "--cacert", Cert: "--cert", Key: "--key"}); err != nil {
			t.Errorf("%s: a client: %v", name, err)
		}
	}
}
