package serve

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// WriteHeader carries Config.WriteToken. It is not the header Authorization, so a write needs the
// credentials of a read too.
const WriteHeader = "Kolk-Write-Token"

const setCredentials = "set HTTP.Token or KOLK_HTTP_TOKEN in all instances, " +
	"or HTTP.Authorize if your own server checks requests"

// hasCredentials reports whether anything checks who reads.
func (c Config) hasCredentials() bool { return c.Token != "" || c.Authorize != nil }

func (c Config) validateTokens() error {
	names, tokens := []string{"Token", "MetricsToken", "WriteToken"}, []string{c.Token, c.MetricsToken, c.WriteToken}
	for i, token := range tokens {
		if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return fmt.Errorf("%s has a character that a header cannot have, such as a space or a line break; "+
				"take it out, often it is at the end", names[i])
		}
		if first := slices.Index(tokens, token); token != "" && first < i {
			return fmt.Errorf("%s equals %s, so each has the rights of both; choose another", names[i], names[first])
		}
	}
	if c.MetricsToken != "" && !c.hasCredentials() {
		return fmt.Errorf("%s protects nothing while every request may read state; set Token or Authorize too", names[1])
	}
	return nil
}

func isSecret(given, secret string) bool {
	return secret != "" && subtle.ConstantTimeCompare([]byte(given), []byte(secret)) == 1
}

var errNoToken = errors.New("the request does not have the token: send the header Authorization: Bearer")

// authorize returns an error if the request lacks a credential that the route needs.
func (c Config) authorize(route Route, r *http.Request) error {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		token = ""
	}
	isScrape := pathOf(route.Pattern) == "/metrics" && (r.Method == http.MethodGet || r.Method == http.MethodHead)
	switch {
	case route.Open, isScrape && isSecret(token, c.MetricsToken):
		return nil
	case !c.hasCredentials() && !isOnLoopback(r):
		return errors.New("without credentials, only localhost is served; " + setCredentials)
	case c.Token != "" && !isSecret(token, c.Token):
		return errNoToken
	case route.Writes && c.WriteToken == "":
		return errors.New("writing over HTTP is off; start the instances with KOLK_HTTP_WRITE_TOKEN or HTTP.WriteToken")
	case route.Writes && !isSecret(r.Header.Get(WriteHeader), c.WriteToken):
		return errors.New("the request does not have the write token: set KOLK_HTTP_WRITE_TOKEN as in the instances, " +
			"or send the header " + WriteHeader)
	case c.Authorize != nil:
		return c.Authorize(r)
	}
	return nil
}

// isOnLoopback reports whether a request has arrived on the loopback interface. It is false if the
// server does not say. RemoteAddr is no evidence, because middleware often takes it from a header.
func isOnLoopback(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return ok && isLoopback(local.String())
}

// isForeignHost protects a server on the loopback interface from DNS rebinding. A web page can make
// its own name point to 127.0.0.1, and the browser then lets it read the responses. But the
// requests still name the page's host.
func isForeignHost(r *http.Request, known string) bool {
	isKnown := isLoopback(r.Host) || known != "" && strings.EqualFold(hostname(r.Host), known)
	return isOnLoopback(r) && !isKnown
}

// isForeignOrigin reports whether a browser sends the request for a page of another origin, and the
// route does not take that. Other ports of localhost are other origins too.
func (c Config) isForeignOrigin(route Route, r *http.Request) bool {
	var origins http.CrossOriginProtection
	switch {
	case route.Open:
		return false
	case route.Added:
		asWrite := *r
		asWrite.Method = http.MethodPost // Check lets all reads pass
		return origins.Check(&asWrite) != nil
	}
	// With credentials, the user's handlers and middleware may have CORS rules of their own.
	return !c.hasCredentials() && origins.Check(r) != nil
}

// guard returns the handler of a route behind all checks of host, origin and credentials.
func (c Config) guard(route Route, log *slog.Logger) http.Handler {
	known := ""
	if u, err := url.Parse(c.URL); err == nil {
		known = hostname(u.Host)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		refuse := func(status int, reason, text string) { // the path and the text may have keys or secrets
			log.Info("request refused", "pattern", r.Pattern, "from", r.RemoteAddr, "status", status, "reason", reason)
			http.Error(w, text, status)
		}
		if isForeignHost(r, known) {
			refuse(http.StatusForbidden, "foreign host",
				fmt.Sprintf("host %q is not this server; ask localhost, or set Config.HTTP.URL", r.Host))
			return
		}
		if route.Added && !route.Open {
			w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		}
		if c.isForeignOrigin(route, r) {
			refuse(http.StatusForbidden, "foreign origin", "a page of another origin may not send this request")
			return
		}
		err := c.authorize(route, r)
		if err == nil && route.Check != nil {
			err = route.Check(r)
		}
		if err != nil {
			status := http.StatusForbidden // as the routes of all releases answer
			if route.Added && err == errNoToken {
				w.Header().Set("WWW-Authenticate", "Bearer")
				status = http.StatusUnauthorized
			}
			refuse(status, "not authorized", "not authorized: "+err.Error())
			return
		}
		if route.Writes {
			log.Debug("request with the write token", "pattern", r.Pattern, "from", r.RemoteAddr)
		}
		route.Handler.ServeHTTP(w, r)
	})
}
