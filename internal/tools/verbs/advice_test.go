//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type hourKey = window.Key[string]

// hourWriter is a user's serde that cannot decode.
type hourWriter func(hourKey) string

func (f hourWriter) Encode(dst []byte, k hourKey) ([]byte, error) { return append(dst, f(k)...), nil }
func (hourWriter) Decode([]byte) (hourKey, error)                 { return hourKey{}, fmt.Errorf("only writes") }

// boundHours works only when it is bound, as the serdes of a registry do.
type boundHours struct{ hourWriter }

func (boundHours) Bind(context.Context, serde.Target) (serde.Serde[hourKey], error) {
	return serde.JSON[hourKey](), nil
}

func TestKeySerdeThatLosesTheWindowGetsANotice(t *testing.T) {
	t.Parallel()
	hours := window.Tumbling(time.Hour)
	serdes := map[string]serde.Serde[hourKey]{
		"lost-json":  serde.JSON[hourKey](),
		"lost-own":   hourWriter(func(k hourKey) string { return k.Key }),
		"lost-bound": boundHours{},
		"lost-keyed": serde.JSON[hourKey](),
		"kolk":       window.KeySerde(serde.String(), hours),
		"end":        hourWriter(func(k hourKey) string { return k.Key + k.End().Format("15") }),
		"initial":    hourWriter(func(k hourKey) string { return k.Key[:1] + k.Start().String() }), // panics for ""
	}
	topics := map[string]int32{"in": 1}
	for name := range serdes {
		topics[name] = 1
	}
	declare := ofStream(func(_ *topology.Builder, s textStream) {
		counts := s.GroupByKey().Windowed(hours).Count("counts")
		for name, key := range serdes {
			if to := topology.NewTopic(name, key, serde.Int64()); name == "lost-keyed" {
				topology.WindowKeyed(counts.Stream()).To(to)
			} else {
				counts.To(to)
			}
		}
	})
	apptest.Run(t, topics, func(w *apptest.World) {
		o := binaryOf(w, "shop", declare).ok("plan").says("window.KeySerde", "This build can start.")
		r := w.Start(declare(), w.Config("shop")).Ready()
		w.Send("in", "FR=v")
		w.Wait(3 * time.Second)
		for name := range serdes {
			subject, want := "keys of topic "+name+": windows", strings.HasPrefix(name, "lost")
			inPlan, atStart := strings.Contains(o.stdout, subject), strings.Contains(fmt.Sprint(r.App.Health().Notices), subject)
			if inPlan != want || atStart != want {
				t.Errorf("%s has a notice in the plan: %v, and at the start: %v; want %v", name, inPlan, atStart, want)
			}
		}
		if out := w.Read("lost-json"); len(out) != 1 || string(out[0].Key) != `{"Key":"FR"}` {
			t.Errorf("the output has %v", out)
		}
	})
}

func TestBoundKeySerdeThatLosesTheWindowIsRefusedAtTheStart(t *testing.T) {
	t.Parallel()
	declare := func() *topology.Builder {
		b := topology.New()
		b.Stream(topology.JSONTopic[string]("in")).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("counts").
			To(topology.NewTopic[hourKey]("out", boundHours{}, serde.Int64()))
		return b
	}
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		if err := w.Start(declare(), w.Config("shop")).Failed(); !strings.Contains(fmt.Sprint(err), "WindowStream.ByKey") {
			t.Errorf("got %v", err)
		}
	})
}

func TestCorrectionWarnsOnlyOfStoresThatAStreamFeeds(t *testing.T) {
	t.Parallel()
	declare := ofStream(func(_ *topology.Builder, s textStream) {
		many, same := store.FiniteKeys(10), func(v string) string { return v }
		latest := s.GroupByKey().Reduce("latest", many, func(_, v string) string { return v })
		rows := latest.GroupBy(func(_, v string) (string, string) { return "all", v })
		topology.TableTop(rows, "top", many, 2, same)
		rows.CountDistinct("distinct", many, same)
		rows.Max("max", store.TTL(time.Hour), same)
		topology.Top(latest.Stream().GroupByKey(), "events", many, 2, same).Lists().To(
			topology.NewTopic("out", serde.String(), serde.JSON[[]string]()))
	})
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, declare)
		r.run("a")
		sendTo(w, 0, 0, "k", "v")
		o := r.correct(0, "erase", "latest", "k").says("store top-index")
		_, fed, _ := strings.Cut(o.stdout+o.stderr, "a stream of updates feeds ")
		if fed, _, _ = strings.Cut(fed, ", where"); fed != "store events-index, store events" {
			t.Errorf("a stream is said to feed %q", fed)
		}
	})
}

func TestPlanOfACutoverSaysThatItDoesNotCompare(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop := w.as("shop")
		shop.ok("dualrun", "start", "v2", "--execute")
		w.run(dualrunName)
		shop.ok("dualrun", "cutover", "v2").says("not sent again, even if they differ", "`dualrun compare`")
		shop.ok("dualrun", "cutover", "v2", "--execute")
		shop.ok("dualrun", "cutover", "v2", "--back").lacks("dualrun compare") // which is refused by then
	})
}

// These are the steps of docs/changing.md.
func TestResultsOfASecondWriterAreFoundAndRepaired(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, writersBuild)
		r.run("a")
		sendTo(w, 0, 0, "k", "v")
		c := w.Config("shpo")
		c.SharedOutputs = []string{"out"} // or it would not start
		w.OK(tallyRun(w, c, tally{}.declare))
		binaryOf(w, "shpo", writersBuild).ok("plan").says("second writer shop", "stay in the outputs", "`reconcile`")
		binaryOf(w, "shpo", tally{}.declare).ok("reset", "--execute")
		r.exits(verbs.Negative, "reconcile").says("topic out different")
		r.correct(0, "set", "a", "k", "|")
		r.ok("reconcile").says("topic out equal")
	})
}

func TestPlanNamesAMissingDeadLetterTopicOfTheSettings(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"other": 1}, func(w *apptest.World) {
		const missing = "topic dead: it does not exist"
		b := dlqBinary(w, "shop", writersBuild).provenReadOnly()
		b.exits(verbs.Negative, "plan").says("it is read but does not exist", missing)
		_, err := w.Admin.CreateTopics(w.T.Context(), 1, 1, nil, "in", "out")
		w.OK(err)
		b.ok("plan").says(missing, "This build can start.")
		_, err = w.Admin.CreateTopics(w.T.Context(), 1, 1, nil, "dead")
		w.OK(err)
		b.ok("plan").lacks("Notice")
	})
}

func TestDismissalDoesNotAdviseAReplay(t *testing.T) {
	t.Parallel()
	dlqWorld(t, func(w *apptest.World, b binary) {
		produce(w, []*kgo.Record{dlqLetter("shop", 0, "a"), dlqLetter("audit", 1, "b")})
		b.ok("dlq", "list").says("--state risky")
		b.ok("dlq", "dismiss", "dead/0@0", "dead/0@1", "--execute").says("1 risky", "1 foreign: they belong", "dismissed: 1.").
			lacks("--state risky")
	})
}
