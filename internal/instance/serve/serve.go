// Package serve is the built-in HTTP server of an application, and the checks in front of its
// handlers.
package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// Config has the fields of kolk.HTTP, which documents them.
type Config struct {
	Listen    string
	URL       string
	TLS       *tls.Config
	Token     string
	Authorize func(*http.Request) error
	Transport http.RoundTripper
	LogKeys   bool

	MetricsToken, WriteToken string
	ShowRecords              string
	CopyStores               bool
}

// Validate returns what is wrong with the configuration. The error begins with the name of the
// field.
func (c Config) Validate() error {
	if c.Listen != "" && !isLoopback(c.Listen) && !c.hasCredentials() {
		return fmt.Errorf("Listen is %q, which other machines can reach, but HTTP has no Token and no Authorize; "+
			"set one of them, or listen on 127.0.0.1", c.Listen)
	}
	if err := c.validateTokens(); err != nil {
		return err
	}
	if c.CopyStores && c.Token == "" {
		return errors.New("CopyStores serves the files of all stores, but HTTP has no Token; " +
			"set HTTP.Token or KOLK_HTTP_TOKEN in all instances")
	}
	if !slices.Contains([]string{"", showAuto, showAlways, showNever}, c.ShowRecords) {
		return fmt.Errorf("ShowRecords is %q; give auto, always or never", c.ShowRecords)
	}
	if err := c.validateURL(); err != nil {
		return err
	}
	if c.Listen != "" && c.TLS != nil && len(c.TLS.Certificates) == 0 && c.TLS.GetCertificate == nil &&
		c.TLS.GetConfigForClient == nil {
		return fmt.Errorf("%s has no certificate for the server; set Certificates or GetCertificate", "TLS")
	}
	return nil
}

func (c Config) validateURL() error {
	if c.URL == "" {
		return nil
	}
	u, err := url.Parse(c.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return fmt.Errorf("URL is %q; give a URL such as http://10.0.0.7:8080", c.URL)
	}
	if !isLoopback(u.Host) && !c.hasCredentials() {
		return fmt.Errorf("URL is %q, so other machines could read all state; %s", c.URL, setCredentials)
	}
	return nil
}

// BracketedURL returns URL with brackets around an IPv6 address that the port of Listen follows.
// A manifest cannot know whether the address in http://$(POD_IP):8080 needs them.
func (c Config) BracketedURL() string {
	_, port, _ := net.SplitHostPort(c.Listen)
	_, rest, _ := strings.Cut(c.URL, "://")
	address, _, _ := strings.Cut(rest, "/")
	host, hasPort := strings.CutSuffix(address, ":"+port)
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() && hasPort && port != "" {
		return strings.Replace(c.URL, "://"+host, "://["+host+"]", 1)
	}
	return c.URL
}

// Client returns what sends requests to other instances.
func (c Config) Client() http.RoundTripper {
	if c.Token != "" {
		return withToken{c.transport(), "Bearer " + c.Token}
	}
	return c.transport()
}

func (c Config) transport() http.RoundTripper {
	if c.Transport != nil {
		return c.Transport
	}
	return &http.Transport{ // it changes its TLS configuration
		TLSClientConfig: c.TLS.Clone(), ForceAttemptHTTP2: true, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute,
	}
}

// withToken adds a token to each request.
type withToken struct {
	http.RoundTripper
	header string
}

// RoundTrip sends a copy of the request, because a RoundTripper must not change the request.
func (t withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", t.header)
	return t.RoundTripper.RoundTrip(r)
}

// Logged returns a handler that logs a line for each request. The line has no status: h must get
// the server's own ResponseWriter, with all its optional interfaces.
func Logged(h http.Handler, log *slog.Logger) http.Handler {
	if h == nil {
		return nil // Listen refuses it
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		h.ServeHTTP(w, r)
		log.Info("request", "pattern", r.Pattern, "from", r.RemoteAddr, "took", time.Since(began))
	})
}

// hostname returns a host without its port.
func hostname(host string) string {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return strings.TrimSuffix(strings.Trim(host, "[]"), ".")
}

// isLoopback reports whether an address, with or without a port, belongs to the loopback interface.
func isLoopback(address string) bool {
	host := hostname(address)
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}

// Route is a handler with its pattern, as in http.ServeMux.
type Route struct {
	Pattern string
	Handler http.Handler
	// Open marks a route that needs no credentials, such as a probe of Kubernetes.
	Open bool
	// Added marks a route whose pattern users were free to take: see Config.Handler. Unless it is
	// open, it refuses other origins.
	Added bool
	// Writes marks a route that needs Config.WriteToken too. Its handler must log each write as a
	// warning, with the client's address. Only the handler can tell a write from a dry run.
	Writes bool
	// Check may refuse a request that has all credentials. It may be nil.
	Check func(*http.Request) error
}

// Server is a running server, or none.
type Server struct {
	http http.Server
	url  string
	done chan struct{} // nil if there is no server
}

// strangerWithin is how long a request may take that has not been authorized: to come, to be
// answered, and to take the answer. Without this limit, strangers could hold connections for ever.
const strangerWithin = 30 * time.Second

// Listen starts a server with the routes, if the configuration wants one.
func Listen(c Config, log *slog.Logger, routes ...Route) (*Server, error) {
	return ListenWith(net.Listen, c, log, routes...)
}

// ListenFunc is the type of net.Listen.
type ListenFunc = func(network, address string) (net.Listener, error)

// ListenWith is Listen on any network.
func ListenWith(listen ListenFunc, c Config, log *slog.Logger, routes ...Route) (*Server, error) {
	if c.Listen == "" {
		return &Server{url: c.URL}, nil
	}
	h, err := c.handler(routes, log)
	if err != nil {
		return nil, fmt.Errorf("add a handler: %w", err)
	}
	l, err := listen("tcp", c.Listen)
	if err != nil {
		return nil, err
	}
	log.Info("listening", "address", l.Addr().String())
	for _, r := range routes {
		log.Debug("serving a route", "pattern", r.Pattern)
	}
	return c.start(l, h, log), nil
}

// handler is Handler for the built-in server.
func (c Config) handler(routes []Route, log *slog.Logger) (h http.Handler, err error) {
	defer func() { // http.ServeMux panics if two patterns conflict
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	routes = slices.Clone(routes)
	for i, r := range routes {
		switch {
		case r.Handler == nil:
			return nil, fmt.Errorf("the handler of %q is nil", r.Pattern)
		case !r.Open:
			routes[i].Handler = unlimited(r.Handler)
		}
	}
	return c.Handler(routes, log), nil
}

// unlimited returns a handler that takes the limit of strangers from a request.
func unlimited(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Time{}) // connections of net/http have deadlines
		_ = control.SetWriteDeadline(time.Time{})
		h.ServeHTTP(w, r)
	})
}

// logPanics returns a handler that logs the panics of h. The server itself logs them together with
// the faults of strangers, such as handshakes that fail, which only matter for debugging.
func logPanics(h http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if p != http.ErrAbortHandler {
				log.Error("an HTTP handler has panicked", "pattern", r.Pattern, "panic", p, "stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler)
		}()
		h.ServeHTTP(w, r)
	})
}

// start starts a server on l.
func (c Config) start(l net.Listener, h http.Handler, log *slog.Logger) *Server {
	s := &Server{url: cmp.Or(c.URL, c.reach(l.Addr())), done: make(chan struct{})}
	s.http = http.Server{
		Handler: logPanics(h, log), ReadHeaderTimeout: 5 * time.Second, ReadTimeout: strangerWithin,
		WriteTimeout: strangerWithin, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	run := s.http.Serve
	if c.TLS != nil {
		s.http.TLSConfig = c.TLS.Clone()
		run = func(l net.Listener) error { return s.http.ServeTLS(l, "", "") }
	}
	go func() {
		defer close(s.done)
		if err := run(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the HTTP server has ended", "error", err)
		}
	}()
	return s
}

// reach returns the URL of an address; empty if the address names no host.
func (c Config) reach(a net.Addr) string {
	ap, err := netip.ParseAddrPort(a.String())
	switch {
	case err != nil || ap.Addr().IsUnspecified():
		return ""
	case c.TLS != nil:
		return "https://" + a.String()
	}
	return "http://" + a.String()
}

// URL returns where other instances reach the handlers of this one; empty if they cannot.
func (s *Server) URL() string { return s.url }

// Close ends the server. Handlers get a second to tell their clients that the App has stopped.
func (s *Server) Close() { s.CloseWithin(0) }

// CloseWithin is Close for handlers that may take longer than a second.
func (s *Server) CloseWithin(d time.Duration) {
	if s.done == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(d, time.Second))
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close()
	}
	<-s.done
}
