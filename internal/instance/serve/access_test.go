package serve

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func says(text string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) })
}

var addedRoutes = []Route{
	{Pattern: "GET /{$}", Handler: says("kolk"), Added: true, Open: true},
	{Pattern: "GET /kolk/", Handler: says("kolk"), Added: true, Open: true},
	{Pattern: "GET /kolk/read", Handler: says("kolk"), Added: true},
	{Pattern: "POST /kolk/write", Handler: says("kolk"), Added: true, Writes: true},
	{Pattern: "GET /metrics", Handler: says("kolk"), Added: true},
}

// send serves a request, given as its line and its headers, beside a handler of the user.
func send(t *testing.T, c Config, pattern, request string) (w *httptest.ResponseRecorder, log string) {
	t.Helper()
	var lines strings.Builder
	h, err := c.handler(append([]Route{{Pattern: pattern, Handler: says("user")}}, addedRoutes...),
		slog.New(slog.NewTextHandler(&lines, &slog.HandlerOptions{Level: slog.LevelDebug})))
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.Split(request, "|")
	method, path, _ := strings.Cut(parts[0], " ")
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback})
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, method, "http://localhost:8080"+path, nil)
	for _, header := range parts[1:] {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	h.ServeHTTP(w, r)
	return w, lines.String()
}

func TestAddedRoutesConflictWithNoPattern(t *testing.T) {
	for _, c := range [][3]string{
		{"/", "/", "user"}, {"GET /", "/", "user"}, {"/{$}", "/", "user"}, {"/x", "/", "kolk"},
		{"/", "/x", "user"}, {"/", "/kolk/", "kolk"}, {"GET /{all...}", "/metrics", "kolk"},
		{"/{x}/y", "/kolk/y", "user"}, {"/{x}/y", "/kolk/read", "kolk"},
		{"/metrics", "/metrics", "user"}, {"GET localhost/metrics", "/metrics", "user"},
		{"/kolk/", "/kolk/read", "user"},
	} {
		if w, _ := send(t, Config{}, c[0], "GET "+c[1]); w.Body.String() != c[2] {
			t.Errorf("beside %q, %s is answered by %q, want %q", c[0], c[1], w.Body, c[2])
		}
	}
}

func TestEachCredentialHasOnlyItsRights(t *testing.T) {
	const read, scrape = "|Authorization: Bearer r-secret", "|Authorization: Bearer m-secret"
	const write = "|Kolk-Write-Token: w-secret"
	all := Config{Token: "r-secret", MetricsToken: "m-secret", WriteToken: "w-secret"}
	refusing := all
	refusing.Authorize = func(*http.Request) error { return errors.New("no") }
	for _, c := range []struct {
		config           Config
		pattern, request string
		want             int
	}{
		{all, "/", "GET /kolk/|Sec-Fetch-Site: cross-site", 200}, // a link in an alert
		{all, "/", "GET /kolk/read", 401},
		{all, "/", "GET /kolk/read" + read, 200},
		{all, "/", "GET /kolk/read" + scrape, 401},
		{all, "/", "GET /kolk/read" + write, 401},
		{all, "/", "GET /stores" + scrape, 403},
		{all, "/", "GET /metrics", 401},
		{all, "/", "GET /metrics" + read, 200},
		{refusing, "/", "GET /metrics" + scrape, 200},
		{all, "/metrics", "GET /metrics" + scrape, 200},
		{all, "/metrics", "POST /metrics" + scrape, 403},
		{Config{Token: "r-secret"}, "/", "GET /metrics|Authorization: Bearer ", 401},
		{all, "/", "POST /kolk/write" + read, 403},
		{all, "/", "POST /kolk/write" + write, 401},
		{all, "/", "POST /kolk/write" + read + write, 200},
		{refusing, "/", "POST /kolk/write" + read + write, 403},
		{Config{}, "/", "POST /kolk/write|Kolk-Write-Token: ", 403},
		{all, "/", "POST /kolk/write|Origin: http://localhost:3000" + read + write, 403},
		{Config{}, "/", "GET /kolk/read|Sec-Fetch-Site: same-site", 403},
		{Config{}, "/", "GET /kolk/read|Origin: null", 403},
		{Config{}, "/", "GET /kolk/read|Sec-Fetch-Site: same-origin", 200},
		{Config{}, "/", "POST /mine|Sec-Fetch-Site: cross-site", 403},
		{Config{}, "/", "POST /mine|Origin: http://localhost:3000", 403},
		{Config{}, "/", "POST /mine|Sec-Fetch-Site: same-origin", 200},
		{Config{}, "/", "POST /mine", 200},                              // curl
		{Config{}, "/", "GET /mine|Sec-Fetch-Site: cross-site", 200},    // a link
		{all, "/", "POST /mine|Sec-Fetch-Site: cross-site" + read, 200}, // it may have CORS of its own
	} {
		w, log := send(t, c.config, c.pattern, c.request)
		wrote := c.want == 200 && strings.Contains(c.request, "/write")
		isLogged := strings.Contains(log, `DEBUG msg="request with the write token"`)
		if w.Code != c.want || isLogged != wrote || strings.Contains(log, "secret") {
			t.Errorf("%s: status %d, want %d: %s\n%s", c.request, w.Code, c.want, w.Body, log)
		}
	}
}

func TestTokensThatProtectNothingAreRefused(t *testing.T) {
	for want, c := range map[string]Config{
		"WriteToken equals Token":       {Token: "a", WriteToken: "a"},
		"MetricsToken equals Token":     {Token: "a", MetricsToken: "a"},
		"MetricsToken protects nothing": {MetricsToken: "a"},
		"WriteToken has a character":    {WriteToken: "a\n"},
	} {
		if err := c.Validate(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestClientSendsCredentialsOnlyWhereTheyBelong(t *testing.T) {
	c := Config{Listen: "127.0.0.1:0", Token: "r", WriteToken: "w"}
	s, err := Listen(c, slog.New(slog.DiscardHandler), append([]Route{
		{Pattern: "/away", Handler: Redirect("kolk/read")},
		{Pattern: "/echo", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, `"got `+r.Header.Get(WriteHeader)+`"`)
		})},
	}, addedRoutes...)...)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	client, echo := NewClient(c), ""
	defer client.Close()
	if err := client.JSON(t.Context(), s.URL()+"/", "/echo", &echo); err != nil || echo != "got " {
		t.Errorf("a read: %q, %v", echo, err)
	}
	resp, err := client.Write(t.Context(), s.URL(), "/kolk/write", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	for want, client := range map[string]*Client{"not followed": client, "KOLK_HTTP_TOKEN": NewClient(Config{})} {
		if _, err := client.Get(t.Context(), s.URL(), "/away"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
