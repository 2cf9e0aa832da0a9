//go:build scenarios

package answers

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const (
	shadow  = "app-dualrun-v2"
	warning = "Answers that callers have received can change"
)

var (
	two      = map[string]int32{"in": 2}
	balances = store.NewKeyValue("balances", serde.String(), serde.String(), many)
)

// teller takes "id payer payee cents" under the payer's key, and then with the answer under the
// payee's. The payer "cash" can always pay.
type teller struct{}

func (teller) Process(c *processor.Context[string, string], r processor.Record[string, string]) error {
	all, f := c.Store(balances), strings.Fields(r.Value)
	has, _ := all.Get(r.Key)
	switch {
	case len(f) == 5:
		if f[4] == "accepted" {
			all.Put(r.Key, sum(has, f[3]))
		}
		c.Forward(r.WithKey(f[0]).WithValue(f[4]))
	case r.Key == "cash" || number(has) >= number(f[3]):
		all.Put(r.Key, sum(has, "-"+f[3]))
		c.Forward(r.WithKey(f[2]).WithValue(r.Value + " accepted"))
	default:
		c.Forward(r.WithKey(f[2]).WithValue(r.Value + " refused"))
	}
	return nil
}

func newTeller() *teller { return new(teller) }

func byPayer(id, v string) (string, string) { return strings.Fields(v)[0], id + " " + v }

// bank has the cycle of examples/bank. In a backlog, a debit overtakes an earlier deposit.
func bank(b *topology.Builder) table {
	return b.Stream(in).Map(byPayer).
		Repartition("debits").Process("debit", newTeller, balances).
		Repartition("credits").Process("credit", newTeller, balances).
		ToTable("receipts", store.TTL(48*time.Hour)).Store()
}

// wallet has no cycle, and credits only deposits. These take one more hop than debits.
func wallet(b *topology.Builder) table {
	all := b.Stream(in).Map(byPayer)
	deposits := all.Filter(func(k, _ string) bool { return k == "cash" }).Repartition("deposits").
		Map(func(_, v string) (string, string) { return strings.Fields(v)[2], v + " accepted" }).
		Repartition("credits")
	return all.Filter(func(k, _ string) bool { return k != "cash" }).Repartition("debits").Merge(deposits).
		Repartition("accounts").Process("book", newTeller, balances).
		Map(func(k, v string) (string, string) {
			if f := strings.Fields(v); len(f) == 5 {
				return f[0], f[4]
			}
			return k, v
		}).ToTable("receipts", many).Store()
}

func ordered(declare func(*topology.Builder) table) func(*topology.Builder) table {
	return func(b *topology.Builder) table {
		apptest.Strict(b)
		return declare(b)
	}
}

func plain(b *topology.Builder) table { return b.Stream(in).ToTable("rows", many).Store() }

// pay makes deposits, and spends from each once it has the receipt.
func (w *world) pay(r *apptest.Instance) {
	for i := range 3 {
		for k, transfer := range []string{fmt.Sprint("cash u", i, " 500"), fmt.Sprint("u", i, " bo 70")} {
			if got := w.call(r, fmt.Sprint("id", 2*i+k), transfer); got != "accepted" {
				w.T.Fatalf("%s is %s", transfer, got)
			}
			w.Wait(time.Second)
		}
	}
}

func TestCutoverKeepsAnswersOrIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		declare func(*topology.Builder) table
		advice  string // empty if the answers stay
	}{
		"cycle":         {bank, "No constructor prevents"},
		"ordered cycle": {ordered(bank), "No constructor prevents"},
		"hops":          {wallet, "topology.New keeps the order"},
		"ordered hops":  {ordered(wallet), ""},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, two, c.declare, func(w *world) {
				old := w.start("app")
				w.call(old, "first", "cash zed 1")
				w.run(0, "dualrun start v2 --execute")
				w.pay(old)
				next := w.start(shadow)
				if c.advice == "" {
					w.run(0, "dualrun cutover v2").Lacks(warning)
					w.run(0, "dualrun compare v2 --stores --execute").Says("store receipts equal 7 ")
					w.run(0, "dualrun cutover v2 --stores --execute")
					w.Wait(5 * time.Second)
					w.expect(next, "id1", "accepted")
					return
				}
				w.run(0, "dualrun cutover v2").Says(warning, "receipts", "--stores", c.advice)
				w.run(3, "dualrun compare v2 --stores --execute").Says("store receipts different", "refused")
				w.run(3, "dualrun cutover v2 --stores --execute").Says("store receipts", "app still writes").Lacks(warning)
				w.expect(old, "id1", "accepted")
				if got := w.call(old, "last", "u0 bo 1"); got != "accepted" {
					t.Errorf("after the refusal, a transfer is %q", got)
				}
			})
		})
	}
}

func TestRestoreAndResetWarnOfAnswers(t *testing.T) {
	inWorld(t, two, bank, func(w *world) {
		old, early, late := w.start("app"), t.TempDir(), t.TempDir()
		w.call(old, "first", "cash zed 1")
		w.run(0, "savepoint create --execute", early)
		w.pay(old)
		w.OK(old.Stop())
		w.run(0, "reset").Says(warning, "receipts")
		w.run(0, "savepoint restore --application app2 --output json", early).Says(warning, "receipts")

		w.run(0, "savepoint create --execute", late)
		w.run(0, "savepoint restore --application app2 --retire --execute", late).Lacks(warning)
		w.expect(w.start("app2"), "id1", "accepted")
		w.run(0, "reset").Lacks(warning)
	})
}

func (w *world) expectActive(live, other *apptest.Instance) {
	w.T.Helper()
	w.Wait(5 * time.Second)
	for r, want := range map[*apptest.Instance]int{live: http.StatusOK, other: http.StatusServiceUnavailable} {
		got := httptest.NewRecorder()
		r.App.Active().ServeHTTP(got, httptest.NewRequest("GET", "/activez", nil))
		_, err := r.App.Send(w.T.Context(), in, "probe", "1")
		if got.Code != want || (err == nil) != (r == live) {
			w.T.Errorf("the probe gives %d %s, want %d; Send gives %v", got.Code, got.Body, want, err)
		}
	}
}

func TestProbeFollowsTheLiveVersion(t *testing.T) {
	inWorld(t, two, plain, func(w *world) {
		old := w.start("app")
		w.call(old, "a", "1")
		w.run(0, "dualrun start v2 --execute")
		next := w.start(shadow)
		w.expectActive(old, next)
		w.run(0, "dualrun cutover v2 --execute").Lacks(warning)
		w.expectActive(next, old)
		w.run(0, "dualrun cutover v2 --stores --execute").Says("not compared")
		w.run(2, "dualrun cutover v2 --back --resend --stores")
		w.run(0, "dualrun cutover v2 --back --stores --execute").Says("store rows equal 2 ", "reset --application "+shadow)
		w.expectActive(old, next)
	})
}

func TestProbeNeedsNoTokenAndYieldsToAUsersRoute(t *testing.T) {
	for _, want := range []int{http.StatusServiceUnavailable, http.StatusNotFound} {
		top, err := (&world{declare: plain}).builder().Build()
		if err != nil {
			t.Fatal(err)
		}
		dialed, stop := context.WithCancel(t.Context())
		noBroker := func(context.Context, string, string) (net.Conn, error) {
			stop()
			return nil, net.ErrClosed
		}
		app, err := kolk.New(top, kolk.Config{Application: "app", Brokers: []string{"broker:9092"}, StateDir: t.TempDir(),
			Kafka: []kgo.Opt{kgo.Dialer(noBroker)}, HTTP: kolk.HTTP{Listen: "127.0.0.1:0", Token: "read"},
			Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		header := http.Header{}
		if want == http.StatusNotFound {
			app.Handle("/activez", http.NotFoundHandler())
			header.Set("Authorization", "Bearer read")
		}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			defer stop()
			t.Log(app.Run(t.Context()))
		})
		<-dialed.Done()
		req, _ := http.NewRequest("GET", app.Health().URL+"/activez", nil)
		req.Header, req.Close = header, true
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("status %d, want %d", resp.StatusCode, want)
		}
	}
}

func TestCutoverNamesTheCleanup(t *testing.T) {
	withFormer := func(b *topology.Builder) table {
		s := b.Stream(in)
		s.Repartition("gone").ToTable("former", many).Store()
		return s.ToTable("rows", many).Store()
	}
	inWorld(t, two, withFormer, func(w *world) {
		live, name := w.start("app"), "app"
		w.call(live, "a", "1")
		w.declare = plain
		for _, label := range []string{"v2", "v3"} {
			w.run(0, "dualrun start --execute --application", name, label)
			next := w.start("app-dualrun-" + label)
			_, cleanup, _ := strings.Cut(w.run(0, "dualrun cutover --execute --application", name, label).Text, "topics: app ")
			if cleanup == "" {
				w.T.Fatal("no command is named")
			}
			w.OK(live.Stop())
			w.run(0, cleanup).Says("deletes only").Lacks("give --application")
			w.OK(next.Stop())
			name = "app-dualrun-" + label
			live = w.start(name)
			w.expect(live, "a", "1")
			w.call(live, label, "2")
		}
		topics, err := w.Admin.ListTopics(w.T.Context())
		w.OK(err)
		for topic := range topics {
			if topic != "in" && !strings.HasPrefix(topic, name) && !strings.HasSuffix(topic, "-control-topic") {
				t.Errorf("%s is left", topic)
			}
		}
	})
}

func TestStoreThatIsNotComparedIsNotEqual(t *testing.T) {
	inWorld(t, two, plain, func(w *world) {
		w.call(w.start("app"), "a", "1")
		w.declare = func(b *topology.Builder) table {
			s := b.Stream(in)
			s.ToTable("added", many).Store()
			return s.ToTable("rows", many).Store()
		}
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		w.run(4, "dualrun compare v2 --stores --execute").Says("app lacks the store")
		w.run(3, "dualrun cutover v2 --stores --execute").Says("store added", "--store")
		w.run(3, "dualrun cutover v2 --store typo").Says("typo", "rows")
		w.run(0, "dualrun cutover v2 --store rows --execute")
	})
}

var versions = store.NewVersioned("versions", serde.String(), serde.String(), many, time.Hour)

type archive struct{}

func (archive) Process(c *processor.Context[string, string], r processor.Record[string, string]) error {
	c.Store(versions).Put(r.Key, r.Value, r.Time)
	return nil
}

func TestOnlyUnexpiredRowsAreCompared(t *testing.T) {
	build := func(dropped string) func(*topology.Builder) table {
		return func(b *topology.Builder) table {
			s := b.Stream(in).Filter(func(_, v string) bool { return v != dropped })
			s.GroupByKey().Windowed(window.Tumbling(time.Minute)).Reduce("windows", sum)
			s.Process("archive", func() *archive { return new(archive) }, versions)
			return s.ToTable("recent", store.TTL(time.Hour)).Store()
		}
	}
	inWorld(t, map[string]int32{"in": 1}, build(""), func(w *world) {
		send := func(key, value string, age time.Duration) {
			w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte(key), Value: []byte(value), Timestamp: time.Now().Add(-age)})
			w.Settled("app", "in")
		}
		w.start("app")
		send("a", "1", 100*time.Hour)
		w.declare = build("13")
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		send("a", "13", 99*time.Hour)
		w.run(3, compareStores).Says("store windows different", "store versions different", "store recent different")
		send("b", "2", 98*time.Hour)
		send("b", "2", 50*time.Hour) // the last version of a key never expires
		w.run(3, compareStores).Says("store windows equal 1 ", "store versions different", "store recent equal 1 ")
		send("a", "3", 49*time.Hour)
		send("b", "4", 0)
		w.run(0, compareStores)
	})
}
