package authority_test

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
)

func newCA(t *testing.T) authority.Pair {
	t.Helper()
	ca, err := authority.New("ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// A pair comes back from its files. None of them is ever overwritten, and a pair that cannot be
// saved whole leaves nothing behind.
func TestSave(t *testing.T) {
	dir := t.TempDir()
	cert, key, other := filepath.Join(dir, "cert"), filepath.Join(dir, "key"), filepath.Join(dir, "other")
	ca := newCA(t)
	if err := ca.Save(cert, key); err != nil {
		t.Fatal(err)
	}
	again, err := authority.Load(cert, key)
	if err != nil || !again.Cert.Equal(ca.Cert) {
		t.Fatalf("%v, %v", again.Cert, err)
	}
	if _, err := again.Issue(authority.Client("app", time.Hour)); err != nil {
		t.Error(err)
	}
	for _, files := range [][2]string{{cert, other}, {other, key}} {
		if err := newCA(t).Save(files[0], files[1]); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%v: %v", files, err)
		}
		if _, err := os.Stat(other); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%v leaves half a pair: %v", files, err)
		}
	}
	if again, err := authority.Load(cert, key); err != nil || !again.Cert.Equal(ca.Cert) {
		t.Errorf("the files have changed: %v", err)
	}
}

// The list of revoked certificates grows, and takes only those of its CA.
func TestRevoke(t *testing.T) {
	dir := t.TempDir()
	list := filepath.Join(dir, "list")
	ca := newCA(t)
	save := func(name string, by authority.Pair) string {
		t.Helper()
		pair, err := by.Issue(authority.Client(name, time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, name)
		if err := pair.Save(file, file+"-key"); err != nil {
			t.Fatal(err)
		}
		return file
	}
	for _, name := range []string{"one", "two"} {
		if err := ca.Revoke(list, save(name, ca)); err != nil {
			t.Fatal(err)
		}
	}
	stranger := newCA(t)
	if err := ca.Revoke(list, save("foreign", stranger)); err == nil {
		t.Error("the certificate of another CA was revoked")
	}
	if err := stranger.Revoke(list, save("strange", stranger)); err == nil {
		t.Error("another CA wrote to the list")
	}
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	revoked, err := x509.ParseRevocationList(block.Bytes)
	if err != nil || len(revoked.RevokedCertificateEntries) != 2 || revoked.CheckSignatureFrom(ca.Cert) != nil {
		t.Errorf("%+v, %v", revoked, err)
	}
}

func TestRenewChangesOnlyTheValidity(t *testing.T) {
	dir := t.TempDir()
	cert, key, list := filepath.Join(dir, "n1.pem"), filepath.Join(dir, "n1-key.pem"), filepath.Join(dir, "revoked.pem")
	ca := testkit.Value(authority.New("ca", time.Hour))(t)
	old := testkit.Value(ca.Issue(authority.Node("n1", []string{"10.0.0.1", "n1.example.com"}, -time.Minute)))(t)
	testkit.Must(t, old.Save(cert, key))
	if _, err := testkit.Value(authority.New("ca", time.Hour))(t).Renew(cert, key, list, time.Hour); err == nil {
		t.Error("another CA has renewed the certificate")
	}
	testkit.Value(ca.Renew(cert, key, list, time.Hour))(t)
	renewed := testkit.Value(authority.Load(cert, key))(t).Cert
	testkit.Must(t, renewed.CheckSignatureFrom(ca.Cert))
	if renewed.Subject.CommonName != "n1" || !reflect.DeepEqual(renewed.Extensions, old.Cert.Extensions) || renewed.NotAfter.Before(time.Now()) ||
		renewed.SerialNumber.Cmp(old.Cert.SerialNumber) != 0 { // a revocation names the serial number
		t.Errorf("the renewed certificate is %+v", renewed)
	}
	testkit.Must(t, ca.Revoke(list, cert))
	if _, err := ca.Renew(cert, key, list, time.Hour); !errors.Is(err, authority.ErrRevoked) {
		t.Errorf("renewing a revoked certificate: %v", err)
	}
}
