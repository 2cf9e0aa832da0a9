package serve

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
)

// WithAdded returns a handler that serves the routes with Added, and passes other requests to next.
// If next is a ServeMux, its patterns come first: see keeps.
func (c Config) WithAdded(next http.Handler, routes []Route, log *slog.Logger) http.Handler {
	added := http.NewServeMux()
	for _, r := range routes {
		if r.Added {
			added.Handle(r.Pattern, c.guard(r, log))
		}
	}
	mux, _ := next.(*http.ServeMux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := added.Handler(r); pattern == "" || mux != nil && keeps(mux, r) {
			next.ServeHTTP(w, r)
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
