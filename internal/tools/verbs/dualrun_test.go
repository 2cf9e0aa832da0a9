//go:build scenarios

package verbs_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var dualrunStride = flag.Int("dualrun.stride", tier.Pick(141, 47), "kill pause, resume and dualrun at every nth request")

const dualrunName = "shop-dualrun-v2"

// dualrunShop is the shop with its input so far.
type dualrunShop struct {
	*apptest.World
	binary
	input []*kgo.Record
}

func dualrunWorld(t *testing.T, partitions int32, body func(s *dualrunShop)) {
	t.Parallel()
	var shop shoptest.Shop
	apptest.Run(t, shop.Topics(partitions), func(w *apptest.World) {
		s := &dualrunShop{w, binaryOf(w, "shop", shop.Builder), produce(w, shop.Plans())}
		s.send(150)
		body(s)
	})
}

func (s *dualrunShop) run(name string, shop shoptest.Shop) *apptest.Instance {
	r := s.Start(shop.Builder(), s.World.Config(name)).Ready()
	s.Wait(time.Second)
	return r
}

func (s *dualrunShop) send(n int) {
	next := len(s.input) - shoptest.Customers
	s.input = append(s.input, produce(s.World, shoptest.Shop{}.Events(next, next+n))...)
}

func (s *dualrunShop) underLoad(every time.Duration, f func()) {
	var load sync.WaitGroup
	stop := make(chan struct{})
	defer load.Wait()
	defer close(stop)
	load.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(every):
				s.send(5)
			}
		}
	})
	f()
}

// hasEachResultOnce compares the real outputs with a batch: every update, and every closed window.
func (s *dualrunShop) hasEachResultOnce() {
	s.T.Helper()
	s.send(180 - (len(s.input)-shoptest.Customers)%120)
	totalsBecome(s.World, shoptest.Shop{}, s.input)
	s.Wait(2 * time.Second)
	counts := make(map[string]int64)
	for _, r := range s.Read("totals") {
		var total shoptest.Total
		s.OK(json.Unmarshal(r.Value, &total))
		if counts[string(r.Key)]++; total.Events != counts[string(r.Key)] {
			s.T.Fatalf("update %d of %s is %s", counts[string(r.Key)], r.Key, r.Value)
		}
	}
	got, err := shoptest.Decode(nil, s.Read("hourly"))
	s.OK(err)
	if diff := cmp.Diff(shoptest.Shop{}.Batch(s.input[:len(s.input)-60]).Hourly, got.Hourly); diff != "" {
		s.T.Fatalf("hourly (-batch +output):\n%s", diff)
	}
}

// dualrunKeys returns the differences that compare finds, by output.
func dualrunKeys(b binary, code int, args ...string) map[string][]string {
	b.t.Helper()
	var result struct {
		Reports []struct {
			Name string
			Rows []struct {
				Kind string
				Key  any
			}
		}
	}
	b.exits(code, append([]string{"dualrun", "compare", "v2", "--execute", "--show=-1", "-o", "json"}, args...)...).
		decode(&result)
	keys := make(map[string][]string)
	for _, r := range result.Reports {
		for _, row := range r.Rows {
			keys[r.Name] = append(keys[r.Name], fmt.Sprint(row.Kind, " ", row.Key))
		}
	}
	return keys
}

func TestDualRunShowsExactlyTheKeysThatDiffer(t *testing.T) {
	t.Parallel()
	capped := shoptest.Shop{Cap: 1000, IsOrdered: true}
	apptest.RunAt(t, shoptest.At(50_000), capped.Topics(2), func(w *apptest.World) {
		s := &dualrunShop{w, binaryOf(w, "shop", capped.Builder), produce(w, capped.Plans())}
		s.send(150)
		s.run("shop", shoptest.Shop{IsOrdered: true})
		s.ok("dualrun", "start", "v2", "--execute").says("shop run --application " + dualrunName)
		s.OK(s.run(dualrunName, capped).Stop())
		s.exits(verbs.CannotTell, "dualrun", "compare", "v2").says("nothing was compared: add --execute")
		s.exits(verbs.Negative, "dualrun", "compare", "v2", "--execute").says("no instance of " + dualrunName)
		s.run(dualrunName, capped)
		s.send(5)
		s.underLoad(40*time.Millisecond, func() { s.ok("dualrun", "compare", "v2", "--execute") })
		s.hasEachResultOnce()
		at := s.input[len(s.input)-1].Timestamp
		for _, customer := range []string{"c1", "c3", "c4"} { // c3 pays half
			produce(s.World, []*kgo.Record{capped.Record(shoptest.Event{ID: customer, Customer: customer, Cents: 1500}, at)})
		}
		s.send(120)
		var got map[string][]string
		s.underLoad(40*time.Millisecond, func() { got = dualrunKeys(s.binary, verbs.Negative) })
		if h := got["hourly"]; !slices.Equal(got["totals"], []string{"different c1", "different c4"}) || len(h) != 2 ||
			!strings.Contains(h[0], "key:c1 ") || !strings.Contains(h[1], "key:c4 ") {
			t.Errorf("differences: %q", got)
		}
	})
}

func TestCutoverAndTheWayBackSendEachResultOnce(t *testing.T) {
	dualrunWorld(t, 2, func(s *dualrunShop) {
		var shop shoptest.Shop
		old := s.run("shop", shop)
		s.ok("dualrun", "start", "v2", "--from", "earliest", "--execute")
		s.run(dualrunName, shop)
		s.ok("dualrun", "compare", "v2", "--execute")
		s.underLoad(40*time.Millisecond, func() { s.ok("dualrun", "cutover", "v2", "--execute") })
		s.OK(old.Stop())
		s.hasEachResultOnce()
		s.exits(verbs.Negative, "dualrun", "cutover", "v2", "--back", "--execute").says("run --application shop`")
		s.exits(verbs.Negative, "dualrun", "start", "v3").says("such as " + dualrunName)
		s.exits(verbs.Negative, "resume", "--execute").says("shop is retired", "cutover --back")
		if old = s.run("shop", shop); old.App.Health().Records > 0 {
			t.Error("the old version runs after the cut-over")
		}
		s.underLoad(40*time.Millisecond, func() { s.ok("dualrun", "cutover", "v2", "--back", "--execute") })
		s.hasEachResultOnce()
	})
}

// With MaxIdle, a version waits for a silent partition, and holds results that the other has sent.
func TestCutoverEqualizesWatermarks(t *testing.T) {
	dualrunWorld(t, 2, func(s *dualrunShop) {
		var shop shoptest.Shop
		s.run("shop", shop)
		s.ok("dualrun", "start", "v2", "--execute")
		c := s.World.Config(dualrunName)
		c.MaxIdle = 40 * time.Second // longer than the attempts of a cut-over
		s.Start(shop.Builder(), c).Ready()
		s.ok("pause", "--application", dualrunName, "--execute")
		s.exits(verbs.Negative, "dualrun", "cutover", "v2").says("resume --application " + dualrunName)
		s.send(103) // each task has got an event that closes the second hour
		s.SendN(1, func(int) *kgo.Record { return shop.Record(shoptest.Event{ID: "none"}, shoptest.At(150)) })
		s.ok("resume", "--application", dualrunName, "--execute")
		s.ok("dualrun", "cutover", "v2", "--execute")
		s.hasEachResultOnce()
	})
}

func TestResendGoesBackWithoutTheNewVersion(t *testing.T) {
	dualrunWorld(t, 1, func(s *dualrunShop) {
		s.run("shop", shoptest.Shop{})
		s.ok("dualrun", "start", "v2", "--execute")
		wrong := s.run(dualrunName, shoptest.Shop{Cap: 1})
		s.ok("dualrun", "cutover", "v2", "--execute")
		s.send(50)
		s.Wait(2 * time.Second)
		s.OK(wrong.Stop())
		s.exits(verbs.Negative, "dualrun", "cutover", "v2", "--back", "--execute").says("--resend")
		s.ok("dualrun", "cutover", "v2", "--back", "--resend", "--execute")
		s.send(50)
		totalsBecome(s.World, shoptest.Shop{}, s.input)
		s.run(dualrunName, shoptest.Shop{Cap: 1})
		totalsBecome(s.World, shoptest.Shop{}, s.input)
	})
}

func TestDualRunIsRefusedWithoutConsentStartOrRecords(t *testing.T) {
	dualrunWorld(t, 1, func(s *dualrunShop) {
		var shop shoptest.Shop
		err := s.Start(shop.Builder(), s.World.Config(dualrunName)).Failed()
		if err == nil || !strings.Contains(err.Error(), "dualrun start") || len(s.Read("totals")) > 0 {
			t.Errorf("an instance before dualrun start: %v", err)
		}
		careful := s.binary
		careful.NoSideEffects = false
		careful.exits(verbs.Negative, "dualrun", "start", "v2").says("NoSideEffects")
		s.exits(verbs.Negative, "dualrun", "cutover", "v2").says("no dual run")
		s.exits(verbs.Usage, "dualrun", "start", "v 2")
		s.exits(verbs.Usage, "dualrun", "start", "v2", "--from", "latest")
		s.run("shop", shop)
		dir := filepath.Join(s.T.TempDir(), "savepoint")
		s.ok("savepoint", "create", dir, "--execute")
		forget := func(before int64) {
			s.send(50)
			s.Wait(2 * time.Second)
			_, err := s.Admin.DeleteRecords(s.T.Context(), kadm.Offsets{"events": {0: {Topic: "events", At: before}}})
			s.OK(err)
		}
		forget(151)
		for _, from := range []string{"--savepoint=" + dir, "--from=earliest", "--from=events/0@150",
			"--from=events=2023-11-14T01:00:00Z"} {
			s.exits(verbs.Negative, "dualrun", "start", "v2", from, "--execute").says("retention")
		}
		s.ok("dualrun", "start", "v3", "--from=events/0@151", "--execute")
		s.ok("reset", "--application=shop-dualrun-v3", "--execute").says("shop-dualrun-v3-totals-trial-topic")
		s.ok("dualrun", "start", "v2", "--execute")
		s.run(dualrunName, shop)
		s.ok("dualrun", "cutover", "v2", "--execute")
		forget(201)
		s.exits(verbs.Negative, "dualrun", "cutover", "v2", "--back").says("events/0@200", "as a new dual run")
		s.ok("dualrun", "start", "v1", "--application", dualrunName, "--execute")
		s.run("shop-dualrun-v1", shop)
		s.ok("dualrun", "cutover", "v1", "--application", dualrunName, "--execute")
		s.exits(verbs.Negative, "dualrun", "cutover", "v2", "--execute").says("does not write the real outputs")
		s.hasEachResultOnce()
	})
}

func TestDualRunRedirectsEveryKindOfOutput(t *testing.T) {
	t.Parallel()
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(name, serde.String(), serde.String())
	}
	version := func(change func(string) string) func() *topology.Builder {
		return func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(topic("in")).TryMapValues(func(v string) (string, error) {
				if v == "!" {
					return "", errors.New("bad")
				}
				return change(v), nil
			}, topology.OnError(topology.DeadLetter("dead"))).To(topic("mid"))
			b.Stream(topic("mid")).GroupByKey().Reduce("all", store.FiniteKeys(9), func(a, b string) string { return a + b }).
				Stream().ToEach(topic("each"), func(k, _ string) string { return "each-" + k })
			return b
		}
	}
	lower, upper := version(strings.ToLower), version(strings.ToUpper)
	apptest.Run(t, map[string]int32{"in": 1, "mid": 2, "dead": 1, "each-k": 1}, func(w *apptest.World) {
		step := func(value string) {
			w.Send("in", "k="+value, "k=!")
			w.Wait(3 * time.Second)
		}
		b := binaryOf(w, "shop", upper)
		w.Start(lower(), w.Config("shop")).Ready()
		step("a")
		b.exits(verbs.Negative, "dualrun", "start", "v2", "--execute").says("--sole-writer")
		b.ok("dualrun", "start", "v2", "--sole-writer", "--execute")
		w.Start(upper(), w.Config(dualrunName)).Ready()
		step("b")
		step("1")
		want := map[string][]string{"each-k": {"different k"}, "mid": {"different k"}}
		if got := dualrunKeys(b, verbs.Negative, "--stream=mid"); !maps.EqualFunc(got, want, slices.Equal) {
			t.Errorf("differences: %q, want %q", got, want)
		}
		b.ok("dualrun", "cutover", "v2", "--execute")
		step("c")
		b.exits(verbs.Negative, "dualrun", "cutover", "v2", "--back", "--resend").says("twice")
		b.ok("dualrun", "cutover", "v2", "--back", "--execute")
		step("d")
		for name, want := range map[string]string{"mid": "a b 1 C d", "dead": "! ! ! ! !",
			"each-k": "a ab ab1 aB1 aB1C ab1C ab1Cd", dualrunName + "-each-k-trial-topic": "aB aB1"} {
			var got []string
			for _, r := range w.Read(name) {
				got = append(got, string(r.Value))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s has %q, want %q", name, got, want)
			}
		}
	})
}

// dualrunKills calls f with the numbers of requests, until a verb has needed fewer.
func dualrunKills(t *testing.T, f func(n int) (wasKilled bool)) {
	stride, n := *dualrunStride, 0
	for n = (stride + 1) / 2; f(n); n += stride {
	}
	t.Logf("fewer than %d requests", n)
}

func TestCutoverSurvivesAKillAtEachRequest(t *testing.T) {
	dualrunWorld(t, 1, func(s *dualrunShop) {
		s.run("shop", shoptest.Shop{})
		s.ok("dualrun", "start", "v2", "--execute")
		s.run(dualrunName, shoptest.Shop{})
		dualrunKills(t, func(n int) (wasKilled bool) {
			for i, back := range []string{"--back=false", "--back"} {
				args := []string{"dualrun", "cutover", "v2", back, "--execute"}
				s.underLoad(300*time.Millisecond, func() {
					wasKilled = savepointKilled(s.World, s.binary, n, args...) || wasKilled
				})
				if s.send(30); n%2 == i {
					s.Wait(pause.LeaseTime + 2*time.Second)
				}
				s.ok(args...)
			}
			return wasKilled
		})
		s.hasEachResultOnce()
	})
}

func TestDualRunStartSurvivesAKillAtEachRequest(t *testing.T) {
	dualrunWorld(t, 1, func(s *dualrunShop) {
		// The changelogs outgrow the broker's limit for a batch, which its topics do not show.
		s.binary.Config.InternalTopics.Config = map[string]string{"max.message.bytes": "200000"}
		s.run("shop", shoptest.Shop{})
		dualrunKills(t, func(n int) bool {
			label := fmt.Sprint("k", n)
			wasKilled := savepointKilled(s.World, s.binary, n, "dualrun", "start", label, "--execute")
			s.send(5)
			s.ok("dualrun", "start", label, "--execute")
			s.send(40)
			r := s.run("shop-dualrun-"+label, shoptest.Shop{})
			s.ok("dualrun", "compare", label, "--execute")
			s.OK(r.Stop())
			return wasKilled
		})
		s.hasEachResultOnce()
	})
}

func TestPauseAndResumeSurviveAKillAtEachRequest(t *testing.T) {
	dualrunWorld(t, 1, func(s *dualrunShop) {
		r := s.run("shop", shoptest.Shop{})
		for n, wasKilled := 1, true; wasKilled; n += (*dualrunStride + 9) / 10 {
			wasKilled = false
			for _, verb := range []string{"pause", "resume"} {
				wasKilled = savepointKilled(s.World, s.binary, n, verb, "--execute") || wasKilled
				s.ok(verb, "--execute")
				before := len(s.Read("totals"))
				s.send(2)
				if s.Wait(2 * time.Second); len(s.Read("totals")) > before != (verb == "resume") {
					t.Fatalf("%s, killed at request %d: %+v", verb, n, r.App.Health())
				}
			}
		}
		s.hasEachResultOnce()
	})
}

func TestDualRunAddsNoSchemaToARealSubject(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		reg, fake := registrytest.New()
		version := func(values serde.Serde[string]) *topology.Builder {
			b, text := topology.NewUnordered(), serde.String()
			b.Stream(topology.NewTopic("in", text, text)).To(topology.NewTopic("out", text, values))
			return b
		}
		next := func() *topology.Builder { return version(jsonschema.For[string](reg, registry.AutoRegister())) }
		b := binaryOf(w, "shop", next)
		w.Start(version(serde.String()), w.Config("shop")).Ready()
		w.Wait(time.Second)
		b.ok("dualrun", "start", "v2", "--execute")
		w.Start(next(), w.Config(dualrunName)).Ready()
		w.Send("in", "k=v")
		b.exits(verbs.Negative, "dualrun", "compare", "v2", "--execute")
		b.ok("dualrun", "cutover", "v2")
		if fake.SubjectExists("out-value") || !fake.SubjectExists("out-value-"+dualrunName) {
			t.Error("before the cut-over, the schema is not in the subject of the dual run alone")
		}
		if b.ok("dualrun", "cutover", "v2", "--execute"); !fake.SubjectExists("out-value") {
			t.Error("after the cut-over, the real subject lacks the schema")
		}
	})
}

func TestCutoverWaitsUntilBothVersionsHaveClosedAWindow(t *testing.T) {
	t.Parallel()
	version := func(grace time.Duration) *topology.Builder {
		b, text, windows := topology.NewUnordered(), serde.String(), window.Tumbling(10*time.Second).Grace(grace)
		b.Stream(topology.NewTopic("in", text, text)).GroupByKey().Windowed(windows).Count("counts").Final().
			To(topology.NewTopic("out", window.KeySerde(text, windows), serde.Int64()))
		return b
	}
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := binaryOf(w, "shop", func() *topology.Builder { return version(5 * time.Second) })
		old := w.Start(version(0), w.Config("shop")).Ready()
		b.ok("dualrun", "start", "v2", "--from=earliest", "--execute")
		w.Start(version(5*time.Second), w.Config(dualrunName)).Ready()
		seconds := func(n int) { w.Send("in", slices.Repeat([]string{"k="}, n)...) }
		seconds(12)
		b.exits(verbs.Negative, "dualrun", "cutover", "v2", "--execute").says("store counts", "shop still writes")
		if w.Wait(time.Second); old.App.Health().Pauses != nil {
			t.Errorf("after the refusal: %+v", old.App.Health().Pauses)
		}
		seconds(4)
		b.ok("dualrun", "cutover", "v2", "--execute")
		seconds(10)
		if w.Wait(2 * time.Second); len(w.Read("out")) != 2 || len(w.Counts("out")) != 2 {
			t.Errorf("%d results of two windows: %v", len(w.Read("out")), w.Counts("out"))
		}
	})
}
