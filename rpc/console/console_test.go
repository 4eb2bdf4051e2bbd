package console

import (
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
)

func get(target, encoding string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, target, nil)
	r.Header.Set("Accept-Encoding", encoding)
	Handler().ServeHTTP(w, r)
	return w
}

func TestFilesAreSmallAndTyped(t *testing.T) {
	total := 0
	err := fs.WalkDir(dist, "dist", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		target := strings.TrimPrefix(name, "dist")
		plain, packed := get(target, ""), get(target, "gzip, br")
		if total += packed.Body.Len(); plain.Code != http.StatusOK || contentTypes[path.Ext(name)] == "" {
			t.Errorf("%s: status %d, type %q", name, plain.Code, plain.Header().Get("Content-Type"))
		}
		r, err := gzip.NewReader(packed.Body)
		if err != nil {
			return err
		}
		unpacked, err := io.ReadAll(r)
		if string(unpacked) != plain.Body.String() {
			t.Errorf("%s differs when compressed", name)
		}
		return err
	})
	if err != nil || total < 10_000 || total > 120_000 {
		t.Errorf("%d compressed bytes, want 10 to 120 kB: %v", total, err)
	}
}

func TestOnlyHashedFilesAreCached(t *testing.T) {
	assets, _ := fs.Glob(dist, "dist/assets/*.js")
	if len(assets) != 1 {
		t.Fatalf("got the scripts %v, want one", assets)
	}
	for target, want := range map[string]string{"/": "no-cache", strings.TrimPrefix(assets[0], "dist"): "immutable"} {
		if h := get(target, "").Header(); !strings.Contains(h.Get("Cache-Control"), want) || h.Get("Content-Security-Policy") != policy {
			t.Errorf("%s: %v", target, h)
		}
	}
	for _, target := range []string{"/assets", "/assets/old.js", "/../console.go"} {
		if w := get(target, ""); w.Code != http.StatusNotFound || w.Header().Get("Cache-Control") != "" {
			t.Errorf("%s: status %d, %v", target, w.Code, w.Header())
		}
	}
}
