package serve

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
)

// Handler returns a handler that serves each route behind the guard. The routes without Added come
// first: see keeps.
func (c Config) Handler(routes []Route, log *slog.Logger) http.Handler {
	first, added := http.NewServeMux(), http.NewServeMux()
	for _, r := range routes {
		mux := first
		if r.Added {
			mux = added
		}
		mux.Handle(r.Pattern, c.guard(r, log))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := added.Handler(r); pattern == "" || keeps(first, r) {
			first.ServeHTTP(w, r)
			return
		}
		added.ServeHTTP(w, r)
	})
}

// keeps reports whether a pattern of mux keeps a request that an added route matches too. Only a
// pattern that names no segment gives way, such as "/": it would hide all added routes.
func keeps(mux *http.ServeMux, r *http.Request) bool {
	_, pattern := mux.Handler(r)
	isLiteral := func(segment string) bool { return segment != "" && segment[0] != '{' }
	return pattern != "" && (r.URL.Path == "/" || slices.ContainsFunc(strings.Split(pathOf(pattern), "/"), isLiteral))
}

// pathOf returns a pattern without method and host.
func pathOf(pattern string) string {
	_, path, _ := strings.Cut(pattern, "/")
	return "/" + path
}

// Redirect returns a handler that redirects to a relative URL. http.Redirect would make it
// absolute, which is wrong behind a proxy that strips a prefix.
func Redirect(to string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", to)
		w.WriteHeader(http.StatusFound)
	})
}
