package serve

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestValidate(t *testing.T) {
	pass := func(*http.Request) error { return nil }
	for _, c := range []struct {
		name string
		cfg  Config
		want string
	}{
		{"nothing", Config{}, ""},
		{"loopback", Config{Listen: "127.0.0.1:0"}, ""},
		{"loopback by name", Config{Listen: "localhost:80"}, ""},
		{"loopback of IPv6", Config{Listen: "[::1]:80"}, ""},
		{"all interfaces", Config{Listen: ":8080"}, "no Authorize"},
		{"all interfaces by address", Config{Listen: "0.0.0.0:8080"}, "no Authorize"},
		{"an address that only looks like loopback", Config{Listen: "127.0.0.1.example.org:80"}, "no Authorize"},
		{"all interfaces with an authorizer", Config{Listen: ":8080", Authorize: pass}, ""},
		{"all interfaces with a token", Config{Listen: ":8080", Token: "secret"}, ""},
		{"a token with a line break", Config{Listen: ":8080", Token: "secret\n"}, "Token"},
		{"TLS without a certificate", Config{Listen: "127.0.0.1:0", TLS: &tls.Config{}}, "TLS has no certificate"},
		{"TLS for requests only", Config{TLS: &tls.Config{}}, ""},
		{"a URL on loopback", Config{URL: "http://localhost:8080/kolk"}, ""},
		{"a URL for others", Config{URL: "https://10.0.0.7/kolk"}, "other machines could read all state"},
		{"a URL for others with a token", Config{URL: "https://10.0.0.7/kolk", Token: "secret"}, ""},
		{"a URL for others with an authorizer", Config{URL: "https://10.0.0.7/kolk", Authorize: pass}, ""},
		{"a URL without a scheme", Config{URL: "10.0.0.7:8080"}, "URL"},
	} {
		err := c.cfg.Validate()
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: error %v, want %q", c.name, err, c.want)
		}
	}
}

// get asks a server, with a Host header of choice.
func get(t *testing.T, url, host, token string) (status int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	r.Header.Set("Authorization", token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

func TestServerRefusesForeignHostsAndStrangers(t *testing.T) {
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })
	cfg := Config{Listen: "127.0.0.1:0", Authorize: func(r *http.Request) error {
		if r.Header.Get("Authorization") != "secret" {
			return errors.New("no secret")
		}
		return nil
	}}
	s, err := Listen(cfg, slog.New(slog.DiscardHandler), Route{Pattern: "/closed", Handler: hello},
		Route{Pattern: "/open", Handler: hello, Open: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, c := range []struct {
		path, host, token string
		want              int
	}{
		{"/closed", "", "secret", 200},
		{"/closed", "localhost:1", "secret", 200},
		{"/closed", "", "", 403},
		{"/closed", "", "wrong", 403},
		{"/open", "", "", 200},
		{"/closed", "evil.example.org", "secret", 403},
		{"/open", "evil.example.org", "", 403},
		{"/open", "127.0.0.1.evil.example.org", "", 403},
		{"/missing", "", "secret", 404},
	} {
		if status, body := get(t, s.URL()+c.path, c.host, c.token); status != c.want {
			t.Errorf("%s of host %q with token %q: status %d, want %d: %s", c.path, c.host, c.token, status, c.want, body)
		}
	}
}

// Instances send the token to each other.
func TestServerWantsTheToken(t *testing.T) {
	cfg := Config{Listen: "127.0.0.1:0", Token: "secret"}
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })
	s, err := Listen(cfg, slog.New(slog.DiscardHandler), Route{Pattern: "/closed", Handler: hello},
		Route{Pattern: "/open", Handler: hello, Open: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, c := range []struct {
		path, token string
		want        int
	}{
		{"/closed", "Bearer secret", 200},
		{"/closed", "secret", 403},
		{"/closed", "Bearer ", 403},
		{"/closed", "", 403},
		{"/open", "", 200},
	} {
		if status, body := get(t, s.URL()+c.path, "", c.token); status != c.want {
			t.Errorf("%s with token %q: status %d, want %d: %s", c.path, c.token, status, c.want, body)
		}
	}
	for token, want := range map[string]int{"secret": 200, "other": 403, "": 403} {
		client := http.Client{Transport: Config{Token: token}.Client()}
		resp, err := client.Get(s.URL() + "/closed")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("an instance with token %q: status %d, want %d", token, resp.StatusCode, want)
		}
	}
}

func TestHostOfURLIsKnown(t *testing.T) {
	s, err := Listen(Config{Listen: "127.0.0.1:0"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	address := s.URL()
	s.Close()
	cfg := Config{Listen: strings.TrimPrefix(address, "http://"), URL: "http://counts.example.org/kolk"}
	if s, err = Listen(cfg, slog.New(slog.DiscardHandler),
		Route{Pattern: "/", Handler: http.NotFoundHandler()}); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if status, _ := get(t, address, "counts.example.org", ""); status != 404 || s.URL() != cfg.URL {
		t.Errorf("status %d, URL %s", status, s.URL())
	}
}

func TestFaultsOfAServer(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	none, err := Listen(Config{}, log)
	if err != nil || none.URL() != "" {
		t.Errorf("without an address: URL %q, error %v", none.URL(), err)
	}
	none.Close()
	if _, err := Listen(Config{Listen: "127.0.0.1:-1"}, log); err == nil {
		t.Error("a port that does not exist is taken")
	}
	a := Route{Pattern: "/a", Handler: http.NotFoundHandler()}
	if _, err := Listen(Config{Listen: "127.0.0.1:0"}, log, a, a); err == nil {
		t.Error("two handlers have one pattern")
	}
	if _, err := Listen(Config{Listen: "127.0.0.1:0"}, log, Route{Pattern: "/a"}); err == nil {
		t.Error("a handler is nil")
	}
}

// lines gets the lines of a log.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// The log has the panic of a handler, without the path, which may have a key.
func TestPanicOfAHandlerIsLogged(t *testing.T) {
	text := make(lines, 10)
	log := slog.New(slog.NewTextHandler(text, &slog.HandlerOptions{Level: slog.LevelError}))
	fails := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("no total") })
	s, err := Listen(Config{Listen: "127.0.0.1:0"}, log, Route{Pattern: "/customers/{id}", Handler: fails})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if resp, err := http.Get(s.URL() + "/customers/anna"); err == nil {
		resp.Body.Close()
		t.Errorf("status %d", resp.StatusCode)
	}
	if got := <-text; !strings.Contains(got, "no total") || strings.Contains(got, "anna") {
		t.Errorf("the log is %s", got)
	}
}

// single is a listener with one connection.
type single struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (s single) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s single) Close() error   { close(s.closed); return nil }
func (s single) Addr() net.Addr { return &net.TCPAddr{} }

// Who is not authorized cannot hold a connection: neither with a request that does not end, nor by
// taking no answers. An authorized request may take its time.
func TestStrangersCannotHoldConnections(t *testing.T) {
	const head = " HTTP/1.1\r\nHost: localhost\r\n"
	const slow = head + "Authorization: Bearer secret\r\nContent-Length: 5\r\n\r\n"
	for _, c := range []struct {
		name, request string
		times         int
		isCut         bool
	}{
		{"a refused body", "POST /closed" + head + "Content-Length: 5\r\n\r\n", 1, true},
		{"a body without a handler", "POST /missing" + head + "Content-Length: 5\r\n\r\n", 1, true},
		{"a body for a probe", "POST /open" + head + "Content-Length: 5\r\n\r\n", 1, true},
		{"answers that nobody takes", "GET /closed" + head + "\r\n", 1000, true},
		{"an authorized body", "POST /closed" + slow, 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := Config{Token: "secret"}
			echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) })
			probe := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "alive") })
			h, err := cfg.handler([]Route{{Pattern: "/closed", Handler: echo}, {Pattern: "/open", Handler: probe, Open: true}},
				slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			conn, theirs := net.Pipe()
			l := single{make(chan net.Conn, 1), make(chan struct{})}
			l.conns <- theirs
			s := cfg.start(l, h, slog.New(slog.DiscardHandler))
			defer func() {
				conn.Close()
				s.Close()
				<-time.After(time.Second) // the server waits a moment before it closes a connection
			}()
			gone := make(chan struct{})
			go func() {
				defer close(gone)
				io.WriteString(conn, strings.Repeat(c.request, c.times))
				if c.times == 1 {
					io.Copy(io.Discard, conn)
				}
			}()
			select {
			case <-gone:
				if !c.isCut {
					t.Errorf("%s: the server closed the connection", c.name)
				}
			case <-time.After(2 * strangerWithin):
				if c.isCut {
					t.Errorf("%s: the connection is still open", c.name)
				}
			}
		})
	}
}

// Refused and answered requests leave a line each, without the path and the token.
func TestRequestsAreLogged(t *testing.T) {
	text := make(lines, 10)
	log := slog.New(slog.NewTextHandler(text, nil))
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	s, err := Listen(Config{Listen: "127.0.0.1:0", Token: "secret"}, log,
		Route{Pattern: "/customers/{id}", Handler: Logged(empty, log)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	<-text // listening
	for _, c := range []struct {
		host, token, line string
		status            int
	}{
		{"localhost", "bearer secret", "msg=request pattern=/customers/{id}", 200},
		{"localhost", "Bearer Secret", `status=403 reason="not authorized"`, 403},
		{"localhost", "Basic secret", `status=403 reason="not authorized"`, 403},
		{"example.org", "Bearer secret", `status=403 reason="foreign host"`, 403},
	} {
		if status, _ := get(t, s.URL()+"/customers/anna", c.host, c.token); status != c.status || len(text) != 1 {
			t.Fatalf("%v: status %d, %d lines", c, status, len(text))
		}
		if got := <-text; !strings.Contains(got, c.line) || strings.Contains(got, "anna") || strings.Contains(got, "ecret") {
			t.Errorf("%v: the log is %s", c, got)
		}
	}
}

func TestRequestsUnderWayAreAnsweredAtClose(t *testing.T) {
	arrived, closing := make(chan struct{}), make(chan struct{})
	s, err := Listen(Config{Listen: "127.0.0.1:0"}, slog.New(slog.DiscardHandler),
		Route{Pattern: "/", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			close(arrived)
			<-closing
			io.WriteString(w, "stopped")
		})})
	if err != nil {
		t.Fatal(err)
	}
	s.http.RegisterOnShutdown(func() { close(closing) })
	go func() { <-arrived; s.Close() }()
	if _, body := get(t, s.URL(), "localhost", ""); body != "stopped" {
		t.Errorf("got %q", body)
	}
}
