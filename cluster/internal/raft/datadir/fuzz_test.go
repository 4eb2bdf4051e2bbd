package datadir

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// An identity file that can be read is the same when written again. Any other is
// refused, and nothing in it is used.
func FuzzIdentity(f *testing.F) {
	golden, err := os.ReadFile(filepath.Join("testdata", "identity-v1"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(golden)
	f.Add([]byte("conclave-identity 1 00000000\n{}"))
	f.Add([]byte("conclave-identity 99999999999999999999 ffffffffff\n"))
	f.Add(bytes.Replace(golden, []byte("{"), []byte("["), 1))
	dir := Dir(f.TempDir())
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := os.WriteFile(dir.File(identityFile), data, 0o600); err != nil {
			t.Fatal(err)
		}
		id, err := dir.Identity()
		if err != nil {
			if id != nil {
				t.Fatalf("%q is refused, and read as %+v", data, id)
			}
			return
		}
		mustRoundTrip(t, dir, id)
	})
}

// Only the content of the file, with a correct checksum.
func FuzzIdentityBody(f *testing.F) {
	f.Add([]byte(`{"cluster_id":1,"members":["a"],"data_shards":[2]}`))
	f.Add([]byte(`{"replica_id":-1}`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{"members":null,"name":"\ud800"}`))
	dir := Dir(f.TempDir())
	f.Fuzz(func(t *testing.T, body []byte) {
		if err := os.WriteFile(dir.File(identityFile), seal("conclave-identity", identityVersion, body), 0o600); err != nil {
			t.Fatal(err)
		}
		id, err := dir.Identity()
		if err != nil {
			return
		}
		_ = id.Shards()
		mustRoundTrip(t, dir, id)
	})
}

func mustRoundTrip(t *testing.T, dir Dir, id *Identity) {
	t.Helper()
	if err := dir.SaveIdentity(*id); err != nil {
		t.Fatal(err)
	}
	first, _ := os.ReadFile(dir.File(identityFile))
	again, err := dir.Identity()
	if err != nil {
		t.Fatalf("what was written cannot be read: %v", err)
	}
	if err := dir.SaveIdentity(*again); err != nil {
		t.Fatal(err)
	}
	if second, _ := os.ReadFile(dir.File(identityFile)); !bytes.Equal(first, second) {
		t.Fatalf("%s was written as %s", first, second)
	}
}
