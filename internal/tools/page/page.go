// Package page serves the files of the web page. Its sources are in _web, which Go's tools skip.
// "make bundle" builds dist from them. That is committed, so "go build" needs no Node.
//
// The web UI fetches nothing from other hosts, and its Content Security Policy allows only its own
// files. It keeps the token in sessionStorage, never in a URL or a cookie, so users sign in once
// for each address. It shows no form if a proxy authenticates them for HTTP.Authorize. The URL has
// the view, search and query, and so may contain a record's key. It needs a browser from mid-2024
// or later, and only Chromium is tested.
//
// In the topology, a grey frame is a sub-topology. Topics are blue, stores and SQL sinks violet,
// and dashed arrows read or write a store. A red node has a critical problem, an amber one a
// warning, and one with a dashed outline waits for earlier records. Its watermark is that of its
// slowest task, in UTC. Nodes that only connect others are folded unless they have a problem.
// Throughput counts a record once for each sub-topology that reads it. A dash is an unknown value.
package page

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"
)

//go:embed dist
var files embed.FS

// policy lets the page reach only its own origin, and lets no other page frame it.
const policy = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'"

// types replaces the system's table, which on Windows may call scripts plain text.
var types = map[string]string{
	".html": "text/html",
	".js":   "text/javascript",
	".css":  "text/css",
	".svg":  "image/svg+xml",
	".txt":  "text/plain",
}

// Handler serves the page at "/". Its URLs are relative, so it works behind http.StripPrefix. The
// files have no data of the application, and need no credential.
func Handler() http.Handler { return http.HandlerFunc(serve) }

func serve(w http.ResponseWriter, r *http.Request) {
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, "/"), "index.html")
	content, err := files.ReadFile("dist/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "the page's files can only be read", http.StatusMethodNotAllowed)
		return
	}
	h.Set("Content-Type", types[path.Ext(name)]+"; charset=utf-8")
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache") // a deploy may bring other files under the same names
	h.Set("ETag", fmt.Sprintf(`"%.12x"`, sha256.Sum256(content)))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
}
