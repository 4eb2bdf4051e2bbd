// Package console serves the web console, a static page that uses only the public API. Its source is in
// src, and `make console` builds the embedded files in dist.
package console

import (
	"bytes"
	"compress/gzip"
	"embed"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
)

//go:embed dist
var dist embed.FS

// policy lets the page load nothing from elsewhere, and run no inline script. Scripts can read the
// login token, so it must stay strict.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// contentTypes does not depend on the machine's MIME table, because browsers reject a wrong type.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".svg": "image/svg+xml", ".txt": "text/plain; charset=utf-8",
}

// compressed has the files in gzip format by name, from their first request on.
var compressed sync.Map

// Handler returns the handler for the console's files, at paths relative to /console.
func Handler() http.Handler { return http.HandlerFunc(serve) }

func serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	name := "dist" + r.URL.Path
	if r.URL.Path == "/" {
		name = "dist/index.html"
	}
	data, err := fs.ReadFile(dist, name)
	if err != nil {
		http.Error(w, "this version of the console has no such file; reload the page", http.StatusNotFound)
		return
	}
	h.Set("Content-Type", contentTypes[path.Ext(name)])
	h.Set("Cache-Control", "no-cache")
	if strings.HasPrefix(name, "dist/assets/") { // their names have a hash of their content
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	h.Add("Vary", "Accept-Encoding")
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		data = compress(name, data)
	}
	h.Set("Content-Length", strconv.Itoa(len(data)))
	_, _ = w.Write(data) // the browser reports a failure
}

func compress(name string, data []byte) []byte {
	if known, ok := compressed.Load(name); ok {
		return known.([]byte)
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(data) // a buffer does not fail
	_ = w.Close()
	compressed.Store(name, out.Bytes())
	return out.Bytes()
}
