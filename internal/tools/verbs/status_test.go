//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// servingAt returns b with App.Handler at a port of w's network. Close the server before w ends.
func (b binary) servingAt(w *apptest.World, port int) (binary, *http.Server) {
	server, address := new(http.Server), fmt.Sprint("localhost:", port)
	b.Config.StateDir = w.T.TempDir()
	b.Config.HTTP.URL, b.Config.HTTP.Token = "http://"+address, "madeup"
	b.Config.HTTP.Transport = &http.Transport{DialContext: w.Net.DialContext, DisableKeepAlives: true}
	b.Setup = func(_ context.Context, app *kolk.App) error {
		l, err := w.Net.Listen("tcp", address)
		if server.Handler = app.Handler(); err == nil {
			go server.Serve(l)
		}
		return err
	}
	return b, server
}

func (b binary) status(code int, args ...string) (s overview.Status) {
	b.t.Helper()
	b.exits(code, append([]string{"status", "-o", "json"}, args...)...).decode(&s)
	return s
}

func TestStatusNamesThePoisonRecordThatEndedAllInstances(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	apptest.Run(t, s.Topics(2), func(w *apptest.World) {
		shop := binaryOf(w, "shop", s.Builder)
		shop.exits(verbs.Negative, "status").says("shop: down", "no committed offsets")
		refund := s.Record(shoptest.Event{ID: "refund", Customer: "c1", Cents: -1}, shoptest.At(50))
		input := produce(w, s.Plans(), s.Events(0, 50), []*kgo.Record{refund}, s.Events(50, 100))
		shop.exits(verbs.Failed, "run")

		allow := admintest.ForbidWrites(w.T, w.Fake)
		first := shop.status(verbs.Negative).Attention[0]
		for _, b := range []binary{shop, binaryOf(w, "shop", nil)} {
			b.exits(verbs.Negative, "status").says("CRITICAL task 0_1", "refunds have no price", first.Command,
				"no instance runs", "unowned")
		}
		allow()

		_, stop := shop.start(strings.Fields(first.Command)[1:]...)
		defer stop()
		totalsBecome(w, s, input)
		shop.exits(verbs.CannotTell, "status").says("it has no URL", "--listen")
		stop()
		produce(w, s.Events(100, 107))
		if got := shop.status(verbs.Negative); len(got.Attention) != 2 || got.Attention[0].Kind != "down" || got.Lag != 7 ||
			!strings.HasPrefix(got.Attention[1].Problem, "1 in all") {
			t.Errorf("after the skip and a stop: lag %d, %+v", got.Lag, got.Attention)
		}
	})
}

func TestStatusShowsTheWholeApplicationFromAnyInstance(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	apptest.Run(t, s.Topics(2), func(w *apptest.World) {
		one, server := binaryOf(w, "shop", s.Builder).servingAt(w, 8001)
		defer server.Close()
		two, server := one.servingAt(w, 8002)
		defer server.Close()
		_, stop := one.start()
		defer stop()
		_, stop = two.start()
		defer stop()
		produce(w, s.Plans())
		for i := range 20 {
			produce(w, s.Events(20*i, 20*i+20))
			w.Wait(time.Second)
		}
		for _, args := range [][]string{nil, {"--instance", "localhost:8001"}, {"--instance", ":8002/kolk/#/tasks"}} {
			got := one.status(0, args...)
			totals := got.Stores[len(got.Stores)-1]
			if rate := got.Nodes["price"].Rate; got.State != "running" || len(got.Instances) != 2 || len(got.Tasks) != 4 ||
				got.Instances[1].Tasks != 2 || totals.Entries != shoptest.Customers || rate < 14 || rate > 22 {
				t.Errorf("%q: %+v", args, got)
			}
		}
		one.ok("status").says("Nothing needs attention", "localhost:8002 running 2")

		client, base := serve.NewClient(serve.Config(one.Config.HTTP)), one.Config.HTTP.URL
		var h overview.History
		w.OK(client.JSON(w.T.Context(), base, "/kolk/api/v1/history", &h))
		if last := len(h.Times) - 1; last < 2 || *h.Entries["totals"][last] != shoptest.Customers || *h.Rate[last] < 30 {
			t.Errorf("history: %+v", h)
		}
		for path, want := range map[string]string{"/metrics": "kolk_tasks{", "/kolk/": "<title>"} {
			resp, err := client.Get(w.T.Context(), base, path)
			w.OK(err)
			body, _ := io.ReadAll(resp.Body)
			if resp.Body.Close(); !strings.Contains(string(body), want) {
				t.Errorf("%s lacks %q: %s", path, want, body)
			}
		}

		stranger := one
		stranger.Config.HTTP.Token = ""
		stranger.exits(verbs.CannotTell, "status").says("(and 1 more)", "set KOLK_HTTP_TOKEN")
		stranger.exits(verbs.Failed, "status", "--instance", base).says("set KOLK_HTTP_TOKEN")
		stranger.exits(verbs.Usage, "status", "--instance", "me:madeup@localhost:8001").says("a token belongs in")

		server.Close()
		one.exits(verbs.Negative, "status").says("CRITICAL instance localhost:8002: it does not answer")
		stop()
		w.Wait(10 * time.Second)
		one.ok("status").says("instance localhost:8002: it left the group", "localhost:8001 running 4")

		ctx, cancel := context.WithTimeout(w.T.Context(), 5*time.Second)
		defer cancel()
		if o := one.call(ctx, "status", "--watch", "-o", "json"); o.code != 0 || strings.Count(o.stdout, "\n") != 3 {
			t.Errorf("--watch: %+v", o)
		}
	})
}

func TestStatusWithoutBrokersAndBesideAProgramWithoutVerbs(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	apptest.Run(t, s.Topics(2), func(w *apptest.World) {
		shop, server := binaryOf(w, "shop", s.Builder).servingAt(w, 8001)
		defer server.Close()
		shop.Config.CloseTimeout = time.Second
		plain, server := shop.servingAt(w, 8002)
		defer server.Close()
		_, stop := shop.start()
		defer stop()
		other := w.Start(s.Builder(), plain.Config).Ready()
		defer other.Stop()
		w.OK(plain.Setup(w.T.Context(), other.App))
		totalsBecome(w, s, produce(w, s.Plans(), s.Events(0, 100)))
		w.Wait(5 * time.Second)
		shop.ok("status", "--instance", "localhost:8002").says("it reports only on itself", "localhost:8002 running 2")

		w.Fake.Close()
		got := shop.status(verbs.Negative, "--instance", "localhost:8001")
		if got.Attention[0].Kind != "brokers" || len(got.Tasks) != 4 || got.Instances[1].Detail != "health" ||
			slices.ContainsFunc(got.Tasks, func(t overview.Task) bool { return t.State != "running" }) {
			t.Errorf("without brokers: %+v", got)
		}
		shop.exits(verbs.CannotTell, "status", "--timeout", "1s").says("no broker answers", "--instance URL")
	})
}

func TestStatusOfAnInstanceThatHasNeverReachedABroker(t *testing.T) {
	t.Parallel()
	apptest.Run(t, nil, func(w *apptest.World) {
		shop, server := binaryOf(w, "shop", shoptest.Shop{}.Builder).servingAt(w, 8001)
		defer server.Close()
		w.Fake.Close()
		ended := make(chan outcome, 1)
		go func() { ended <- shop.call(w.T.Context()) }()
		w.Wait(10 * time.Second)
		shop.exits(verbs.Negative, "status", "--instance", ":8001").says("shows only itself: connecting to the brokers")
		(<-ended).says("no broker answers")
	})
}

func TestStatusShowsFailedRecordsAndAPause(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	apptest.Run(t, s.Topics(2), func(w *apptest.World) {
		w.Create("dead", 1)
		shop, server := binaryOf(w, "shop", s.Builder).servingAt(w, 8001)
		defer server.Close()
		app, stop := shop.start("--on-process-error", "dead-letter:dead", "--http-show-records", "always")
		defer stop()
		refund := s.Record(shoptest.Event{ID: "refund", Customer: "c1", Cents: -1}, shoptest.At(0))
		totalsBecome(w, s, produce(w, s.Plans(), []*kgo.Record{refund}, s.Events(0, 50)))
		first := shop.status(verbs.Negative).Attention[0]
		shop.ok(strings.Fields(first.Command)[1:]...).says("refunds have no price")
		var got overview.DeadLetters
		client := serve.NewClient(serve.Config(shop.Config.HTTP))
		w.OK(client.JSON(w.T.Context(), shop.Config.HTTP.URL, "/kolk/api/v1/dead-letters", &got))
		if len(got.Letters) != 1 || string(got.Letters[0].Key) != `"c1"` || got.Letters[0].Node != first.Node {
			t.Errorf("dead letters: %+v", got)
		}
		var served, printed struct {
			Letters any `json:"letters"`
		}
		w.OK(client.JSON(w.T.Context(), shop.Config.HTTP.URL, "/kolk/api/v1/dead-letters", &served))
		shop.ok("dlq", "list", "--topic", "dead", "-o", "json").decode(&printed.Letters)
		if !reflect.DeepEqual(served, printed) {
			t.Errorf("the page gets %v, and the verb prints %v", served, printed)
		}

		w.OK(app.Pause(w.T.Context(), "audit\x1b[2J"))
		produce(w, s.Events(50, 57))
		w.Wait(2 * time.Second)
		shop.exits(verbs.Negative, "status", "--instance", ":8001").says("shop: paused", "lag 7", `paused: audit\x1b[2J`)
		stop()
		down := shop.status(verbs.Negative)
		shop.ok(append(strings.Fields(down.Attention[1].Command)[1:], "--execute")...)
		if after := shop.status(verbs.Negative); down.Pause == nil || after.Pause != nil {
			t.Errorf("without instances: pause %+v, and after its remedy %+v", down.Pause, after.Pause)
		}
	})
}
