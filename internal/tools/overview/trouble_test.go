//go:build scenarios

package overview_test

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func texts(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func left(a, _ string) string { return a }

// served is an instance with the routes of the page.
type served struct {
	*apptest.Instance
	w *apptest.World
}

func start(w *apptest.World, b *topology.Builder) served {
	top, err := b.Build()
	w.OK(err)
	c := w.Config("app")
	c.HTTP.Token, c.HTTP.ShowRecords, c.OnDecodeError = "secret", "always", topology.Skip
	in := w.Start(b, c).Ready()
	overview.Mount(in.App, top, c.HTTP, func(words ...string) string { return strings.Join(words, " ") })
	return served{in, w}
}

func (s served) request(path, token string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/kolk/api/v1/"+path, nil)
	r.Header.Set("Authorization", "Bearer "+token)
	s.App.Handler().ServeHTTP(w, r)
	return w
}

func (s served) get(path string, into any) {
	if w := s.request(path, "secret"); json.Unmarshal(w.Body.Bytes(), into) != nil {
		s.w.T.Fatalf("%s: status %d, %s", path, w.Code, w.Body)
	}
}

func TestNumberedNodesHaveAliasesThatDiffer(t *testing.T) {
	b := topology.NewUnordered()
	plans := b.Table("plans", texts("plans"), store.FiniteKeys(10))
	b.Stream(texts("in")).SelectKey(left).Repartition("r").JoinTable(plans, left).JoinTable(plans, left).
		MapValues(strings.ToUpper).MapValues(strings.ToUpper, topology.Named("select-key-3")).
		MapValues(strings.ToUpper, topology.Named("STEP-1")).To(texts("out"))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, n := range overview.TopologyOf(top, "app").Nodes {
		if n.Alias != "" || n.Plumbing {
			got = append(got, n.Name+" "+n.Alias)
		}
	}
	want := []string{"KSTREAM-JOIN-0000000007 join-plans", "KSTREAM-JOIN-0000000008 join-plans-2",
		"KSTREAM-MAPVALUES-0000000009 map-values-9", "KSTREAM-KEY-SELECT-0000000003 select-key-3-2", "r-repartition-filter "}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestTextsHaveTheAliasOfANodeAndFieldsItsName(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "plans": 1, "out": 1}, func(w *apptest.World) {
		const name = "KSTREAM-JOIN-0000000003"
		b := topology.NewUnordered()
		plans := b.Table("plans", texts("plans"), store.FiniteKeys(10))
		b.Stream(texts("in")).JoinTable(plans, func(_, _ string) string { panic("no price") }).To(texts("out"))
		app := start(w, b)
		w.Send("plans", "known=gold")
		w.Send("in", slices.Repeat([]string{"a=1"}, 20)...)
		w.Wait(10 * time.Second)
		var s overview.Status
		app.get("status", &s)
		if a, n := s.Attention[0], s.Nodes[name]; a.Node != name || !strings.HasPrefix(a.Subject, "operator join-plans (") ||
			n.Alias != "join-plans" || n.Lost != 20 || s.LostUnknown {
			w.T.Errorf("%+v, %+v", a, n)
		}
		w.Send("in", "known=1")
		e, ok := errors.AsType[*kolk.RecordError](app.Failed())
		if !ok || e.Node != name || !strings.Contains(e.Error(), `process at "join-plans"`) {
			w.T.Errorf("%#v", e)
		}
	})
}

// unanswered is a serde whose registry is down.
type unanswered struct{ serde.Serde[string] }

func (unanswered) Decode([]byte) (string, error) {
	return "", &serde.Outage{Err: errors.New("refused")}
}

func TestOutageOfASerdeNamesItsNode(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic[string, string]("in", serde.String(), unanswered{serde.String()})).To(texts("out"))
		app := start(w, b)
		w.Send("in", "a=1")
		w.Wait(10 * time.Second)
		var s overview.Status
		if app.get("status", &s); s.Attention[0].Severity != "critical" || s.Attention[0].Node != "in-source" {
			w.T.Errorf("%+v", s.Attention)
		}
	})
}

func TestWatermarkIsThatOfTheSlowestTaskAndDuplicatesAreNoLoss(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 3, "out": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Stream(texts("in")).Deduplicate("seen", time.Hour, left).To(texts("out"))
		app, now := start(w, b), time.Now().Truncate(time.Second)
		w.SendN(3, func(i int) *kgo.Record { // partition 0 stays empty
			return &kgo.Record{Topic: "in", Key: []byte{"aab"[i]}, Value: []byte("1"), Partition: int32(1 + i/2),
				Timestamp: now.Add(-time.Duration(i/2) * time.Minute)}
		})
		w.Wait(3 * time.Second)
		var s overview.Status
		app.get("status", &s)
		if n := s.Nodes["seen"]; !n.Watermark.Equal(now.Add(-time.Minute)) || n.Dropped["duplicate"] != 1 || n.Lost != 0 ||
			!s.Nodes["out-sink"].Watermark.IsZero() {
			w.T.Errorf("at %v: %+v", now, s.Nodes)
		}
	})
}

func TestLatestRecordsAreDecodedForThoseWhoMayQuery(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "other": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic("in", serde.String(), serde.JSON[int64]())).
			To(topology.NewTopic("out", serde.String(), serde.Int64()))
		app := start(w, b)
		if got := app.request("records?topic=in", "secret").Body.String(); got != `{"topic":"in","records":[]}` {
			w.T.Errorf("an empty topic: %s", got)
		}
		w.Send("in", append(slices.Repeat([]string{"a=1"}, 200), "b=9007199254740993", "c=oops")...)
		w.Settled("app", "in")
		for topic, want := range map[string]string{
			"in":  `50: "c" "oops" true, "b" 9007199254740993 false,`,
			"out": `50: "b" 9007199254740993 false, "a" 1 false,`,
		} {
			var all overview.Records
			app.get("records?topic="+topic, &all)
			got := fmt.Sprint(len(all.Records), ":")
			for _, r := range all.Records[:2] {
				got += fmt.Sprintf(" %s %s %v,", r.Key, r.Value, r.Error != "")
			}
			if got != want {
				w.T.Errorf("%s: got %s, want %s", topic, got, want)
			}
		}
		for c, want := range map[[2]string]int{{"in", ""}: 401, {"other", "secret"}: 404, {"", "secret"}: 404} {
			if got := app.request("records?topic="+c[0], c[1]); got.Code != want {
				w.T.Errorf("%q: status %d, %s", c, got.Code, got.Body)
			}
		}
	})
}

func TestRequestsForRecordsEndInTimeAlsoIfTheyQueue(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Stream(texts("in")).To(texts("out"))
		app := start(w, b)
		began := time.Now()
		w.Fake.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			return nil, nil, true // no answer
		})
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if got := app.request("records?topic=in", "secret"); got.Code != 503 || time.Since(began) > 21*time.Second {
					w.T.Errorf("status %d after %v: %s", got.Code, time.Since(began), got.Body)
				}
			})
		}
		all.Wait()
	})
}

func TestStatusIsAnsweredIfTheInstanceStopsDuringTheRequest(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Stream(texts("in")).To(texts("out"))
		app := start(w, b)
		app.get("instance", new(any)) // so that it knows its group
		inside := host.Of(app.App)
		running := inside.Instance
		inside.Instance = func() *instance.Instance {
			defer func() { w.OK(app.Stop()) }()
			return running()
		}
		var s overview.Status
		if app.get("status", &s); len(s.Instances) != 1 || s.Instances[0].State != "stopped" {
			w.T.Errorf("the instances are %+v", s.Instances)
		}
	})
}

func TestNoTaskRunsWithoutABroker(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 2}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Table("rows", texts("in"), store.FiniteKeys(10))
		in := start(w, b)
		w.Send("in", "a=1", "b=1")
		w.Wait(50 * time.Millisecond) // so that a transaction is open
		in.Cable.Unplug()
		defer in.Cable.Plug()
		var states []string
		// The worker takes longer to give its tasks up.
		w.Until(25*time.Second, func() bool {
			var s overview.Status
			in.get("status", &s)
			states = slices.Compact(append(states, s.Tasks[0].State))
			if !s.LostUnknown {
				t.Errorf("the totals of drops are said to be known: %+v", s)
			}
			return s.Tasks[0].State == "closed"
		})
		if h := in.App.Health(); !slices.Equal(states, []string{"running", "closed"}) || len(h.Tasks) > 0 {
			t.Errorf("the task was %v, and Health has %+v", states, h.Tasks)
		}
	})
}

func TestDropsWithoutTotalsAreNotDenied(t *testing.T) {
	numbers := topology.NewTopic("in", serde.String(), serde.Int64())
	for name, declare := range map[string]func(*topology.Builder){
		"global table": func(b *topology.Builder) {
			b.GlobalTable("rows", numbers, store.FiniteKeys(10), topology.OnError(topology.Skip))
			b.Stream(texts("other")).To(texts("out"))
		},
		"long metadata": func(b *topology.Builder) {
			grouped := b.Stream(numbers).GroupByKey()
			for i := range 425 {
				grouped.Count(fmt.Sprint("count", i), store.TTL(time.Duration(1+i)*time.Hour))
			}
		},
	} {
		apptest.Run(t, map[string]int32{"in": 1, "other": 1, "out": 1}, func(w *apptest.World) {
			b := topology.NewUnordered()
			declare(b)
			app := start(w, b)
			w.Send("in", "a=12345678", "b=no number")
			w.Wait(5 * time.Second)
			var s overview.Status
			app.get("status", &s)
			var byNode int64
			for _, n := range s.Nodes {
				byNode += n.Lost
			}
			if len(s.Lost) > 0 || !s.LostUnknown || byNode != 1 {
				t.Errorf("%s: the totals are %v, unknown: %v, and the nodes have lost %d", name, s.Lost, s.LostUnknown, byNode)
			}
		})
	}
}
