package cli_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/query"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The key and the value of an input record that becomes a dead letter. No store has them.
const cardHolder, card = "bo@example.org", "4111-1111"

// caller sends requests that arrive at an address. Only the handler sees it: nothing is sent there.
type caller struct {
	name    string
	at      net.Addr // nil if the server does not say
	headers []string
}

var (
	loopback = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8001}
	public   = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 8001}
)

const withToken, withWriteToken = "Authorization: Bearer read", "Kolk-Write-Token: write"

func allowing(isAllowed func(path string) bool) func(*http.Request) error {
	return func(r *http.Request) error {
		if !isAllowed(r.URL.Path) {
			return errors.New("not for you")
		}
		return nil
	}
}

// accesses are the settings of an instance, and those who call it.
var accesses = []struct {
	kolk.HTTP
	callers []caller
}{
	{kolk.HTTP{}, []caller{
		{"local", loopback, nil},
		{"remote", public, []string{"X-Forwarded-For: 127.0.0.1", withWriteToken}},
		{"unknown", nil, nil},
		{"other-site", loopback, []string{"Sec-Fetch-Site: cross-site", withWriteToken}},
	}},
	{kolk.HTTP{ShowRecords: "never"}, []caller{{"never", loopback, nil}}},
	{kolk.HTTP{Token: "read", MetricsToken: "scrape"}, []caller{
		{"no-token", loopback, []string{withWriteToken}},
		{"token", public, []string{withToken}},
		{"writer", loopback, []string{withToken, withWriteToken}},
		{"scraper", public, []string{"Authorization: Bearer scrape"}},
	}},
	{kolk.HTTP{Token: "read", ShowRecords: "always"}, []caller{
		{"always", public, []string{withToken}},
		{"always-no-token", public, nil},
	}},
	{kolk.HTTP{Authorize: allowing(func(path string) bool { return !strings.HasPrefix(path, "/stores") })},
		[]caller{{"no-stores", public, nil}}},
	{kolk.HTTP{Token: "read", ShowRecords: "always", Authorize: allowing(func(p string) bool { return p == "/health" })},
		[]caller{{"only-health", public, []string{withToken, withWriteToken}}}},
}

// The callers whom a route serves.
const (
	queriers  = "local never token writer always"
	readers   = queriers + " no-stores"
	everybody = readers + " remote unknown other-site no-token scraper always-no-token only-health"
	seesCard  = "local always"
)

// The handlers that have a route: the built-in server and App.Handler, of cli.New and of kolk.New.
const (
	ofCLI     = "cli-server cli-handler"
	ofServers = "cli-server kolk-server"
	ofAll     = ofCLI + " kolk-server kolk-handler"
	ofProbes  = ofCLI + " kolk-server"
)

type route struct {
	patterns          []string
	request           string
	status            int
	handlers, callers string
}

const api = "GET /kolk/api/v1/"

var routes = []route{
	{[]string{"/livez", "GET /livez"}, "GET /livez", 200, ofProbes, everybody},
	{[]string{"/readyz", "GET /readyz"}, "GET /readyz", 200, ofProbes, everybody},
	{[]string{"/startupz", "GET /startupz"}, "GET /startupz", 200, ofProbes, everybody},
	{[]string{"/activez", "GET /activez"}, "GET /activez", 200, ofProbes, everybody},
	{[]string{"GET /{$}"}, "GET /", 302, ofCLI, everybody},
	{[]string{"GET /kolk"}, "GET /kolk", 302, ofCLI, everybody},
	{[]string{"GET /kolk/"}, "GET /kolk/", 200, ofCLI, everybody},

	// The browser keeps the response to a GET from the page of another site.
	{[]string{"/health"}, "GET /health", 200, ofAll, readers + " other-site only-health"},
	{[]string{"/stores", "GET /stores"}, "GET /stores", 200, ofAll, queriers + " other-site"},
	{[]string{"/stores/", "GET /stores/{store}"}, "GET /stores/n", 200, ofAll, queriers + " other-site"},
	{[]string{"POST /stores/{store}/{partition}"}, "POST /stores/n/0", 400, ofAll, queriers},
	{[]string{"POST /orders"}, "POST /orders", 202, ofServers, readers},
	{[]string{"GET /kolk/member"}, "GET /kolk/member", 200, ofServers, readers},
	// The store is too small to be copied.
	{[]string{api + "copy"}, api + "copy?application=shop&store=n&partition=0", 404, ofAll, "token writer always"},
	{[]string{"POST /kolk/api/v1/corrections"}, "POST /kolk/api/v1/corrections", 400, ofAll, "writer"},

	{[]string{"GET /metrics"}, "GET /metrics", 200, ofCLI, readers + " scraper"},
	{[]string{api + "status"}, api + "status", 200, ofCLI, readers},
	{[]string{api + "history"}, api + "history", 200, ofCLI, readers},
	{[]string{api + "topology"}, api + "topology", 200, ofCLI, readers},
	{[]string{api + "instance"}, api + "instance", 200, ofCLI, readers},
	{[]string{api + "instance/history"}, api + "instance/history", 200, ofCLI, readers},
	{[]string{api + "dead-letters"}, api + "dead-letters", 200, ofCLI, readers},
	{[]string{api + "records"}, api + "records?topic=in", 200, ofCLI, seesCard},
}

func TestEveryRouteServesOnlyItsCallers(t *testing.T) {
	served := make(map[string]bool)
	for pattern := range new(query.Service).Routes() {
		served[pattern] = true
	}
	for _, access := range accesses {
		for _, constructor := range []string{"cli", "kolk"} {
			apptest.Run(t, map[string]int32{"in": 1, "dead": 1}, func(w *apptest.World) {
				s := startSite(w, constructor, access.HTTP)
				defer s.stop()
				for _, line := range regexp.MustCompile(`"serving a route".*"pattern":"(.*)"`).
					FindAllStringSubmatch(s.log.String(), -1) {
					served[line[1]] = true
				}
				for _, c := range access.callers {
					for _, r := range routes {
						status, body := s.askServer(c, r)
						r.check(t, constructor+"-server", access.HTTP, c, status, body)
						status, body = s.askHandler(c, r)
						r.check(t, constructor+"-handler", access.HTTP, c, status, body)
					}
				}
			})
		}
	}
	var listed []string
	for _, r := range routes {
		listed = append(listed, r.patterns...)
	}
	slices.Sort(listed)
	if all := slices.Sorted(maps.Keys(served)); !slices.Equal(all, listed) {
		t.Errorf("kolk serves\n%q\nbut the table has\n%q", all, listed)
	}
}

func (r route) check(t *testing.T, handler string, access kolk.HTTP, c caller, status int, body string) {
	has := func(list, word string) bool { return slices.Contains(strings.Fields(list), word) }
	isOff := r.patterns[0] == api+"copy" && access.Token == "" // copies need a token
	isMounted, isRight := has(r.handlers, handler) && !isOff, false
	switch isMissing := body == "404 page not found\n"; {
	case !isMounted:
		isRight = isMissing
	case has(r.callers, c.name):
		isRight = status == r.status && !isMissing
	default:
		isRight = status == http.StatusUnauthorized || status == http.StatusForbidden
	}
	if !isRight {
		t.Errorf("%s, caller %s, %s: status %d: %.300q", handler, c.name, r.request, status, body)
	}
	hasRecords := r.patterns[0] == api+"records" || r.patterns[0] == api+"dead-letters"
	want := isMounted && hasRecords && has(seesCard, c.name)
	// Health and status name the hot keys of an input, so other routes may have the key.
	if strings.Contains(body, card) != want || hasRecords && strings.Contains(body, cardHolder) != want {
		t.Errorf("%s, caller %s, %s: the record should show: %t: %.300q", handler, c.name, r.request, want, body)
	}
	isList := r.patterns[0] == api+"dead-letters" && status == http.StatusOK
	if isList && (!strings.Contains(body, "a bug") || strings.Contains(body, "KOLK_HTTP_SHOW_RECORDS") == want) {
		t.Errorf("%s, caller %s: want the letter's error, and the setting if its record is hidden: %s", handler, c.name, body)
	}
}

// site is a running instance with all the routes that its settings allow.
type site struct {
	net.Listener
	w    *apptest.World
	app  *kolk.App
	log  logtest.Buffer
	at   net.Addr // where the next connection seems to arrive
	stop func()
}

func checkingCards() (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("in", serde.String(), serde.String())).
		TryMapValues(func(v string) (string, error) {
			if v == card {
				return "", errors.New("a bug")
			}
			return v, nil
		}).GroupByKey().Count("n", store.FiniteKeys(10))
	return b.Build()
}

func startSite(w *apptest.World, constructor string, access kolk.HTTP) *site {
	s, c := &site{w: w}, serviceIn(w).Config
	access.Listen, access.WriteToken, access.CopyStores = "localhost:8001", "write", access.Token != ""
	c.HTTP, c.Standbys, c.OnProcessError = access, 1, topology.DeadLetter("dead")
	c.HTTP.Transport = &http.Transport{DialContext: w.Net.DialContext, DisableKeepAlives: true}
	c.Logger = slog.New(slog.NewJSONHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	top, err := checkingCards()
	w.OK(err)
	ctx, cancel := context.WithCancel(w.T.Context())
	if constructor == "cli" {
		s.app, err = cli.New(ctx, cli.Service{Topology: checkingCards, Config: c})
	} else {
		s.app, err = kolk.New(top, c)
	}
	w.OK(err)
	s.app.Handle("POST /orders", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusAccepted)
	}))
	host.Of(s.app).Listen = func(network, address string) (_ net.Listener, err error) {
		s.Listener, err = w.Net.Listen(network, address)
		return s, err
	}
	ended := make(chan error)
	go func() { ended <- s.app.Run(ctx) }()
	s.stop = func() {
		cancel()
		w.OK(<-ended)
	}
	w.OK(s.app.WaitReady(ctx))
	w.Send("in", "ann=tea", cardHolder+"="+card)
	w.Wait(15 * time.Second)
	return s
}

type arrived struct {
	net.Conn
	at net.Addr
}

func (c arrived) LocalAddr() net.Addr { return c.at }

func (s *site) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil || s.at == nil {
		return conn, err
	}
	return arrived{conn, s.at}, nil
}

func (c caller) request(ctx context.Context, r route) *http.Request {
	method, path, _ := strings.Cut(r.request, " ")
	request := httptest.NewRequestWithContext(ctx, method, "http://localhost:8001"+path, nil)
	for _, header := range c.headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	return request
}

func (s *site) askServer(c caller, r route) (status int, body string) {
	ctx, cancel := context.WithTimeout(s.w.T.Context(), 20*time.Second)
	defer cancel()
	s.at = c.at
	transport := &http.Transport{DialContext: s.w.Net.DialContext, DisableKeepAlives: true}
	response, err := transport.RoundTrip(c.request(ctx, r))
	s.w.OK(err)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // that of /kolk/member lasts until the timeout
	return response.StatusCode, string(text)
}

func (s *site) askHandler(c caller, r route) (status int, body string) {
	request := c.request(context.WithValue(s.w.T.Context(), http.LocalAddrContextKey, c.at), r)
	request.RemoteAddr = "127.0.0.1:50000" // as middleware may take it from a header
	response := httptest.NewRecorder()
	s.app.Handler().ServeHTTP(response, request)
	return response.Code, response.Body.String()
}
