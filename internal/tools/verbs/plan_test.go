//go:build scenarios

package verbs_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/plan"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var planHistories = flag.Int("plan-histories", tier.Pick(2, 4), "how many random histories of builds compare plan with Run")

// tally is a build that adds a stroke for each record of the topic "in" to a store.
type tally struct {
	name, out    string
	values       serde.Serde[string]
	repartitions bool
}

func tallyTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func (x tally) declare() *topology.Builder {
	b := topology.NewUnordered()
	s := b.Stream(tallyTopic("in"))
	if x.repartitions {
		s = s.Repartition("moved")
	}
	if x.values == nil {
		x.values = serde.String()
	}
	if x.name != "" {
		s.GroupByKey().Aggregate(x.name, x.values, store.FiniteKeys(10), func(_, _, n string) string { return n + "|" }).
			To(tallyTopic("out" + x.out))
	} else {
		s.To(tallyTopic("out" + x.out))
	}
	return b
}

// tallyRun runs a build for a while, and returns the error of Run.
func tallyRun(w *apptest.World, c kolk.Config, declare func() *topology.Builder) error {
	r := w.Start(declare(), c)
	if err := r.Started(); err != nil {
		return err
	}
	w.Wait(3 * time.Second)
	return r.Stop()
}

// provenReadOnly returns the binary with clients that fail the test if they write.
func (b binary) provenReadOnly() binary {
	b.Config.Kafka = append(slices.Clip(b.Config.Kafka), admintest.ReadsOnly(b.t))
	return b
}

// planTyped stores strings as the JSON of another type, which keeps the topology's types the same.
type planTyped[T any] struct {
	inner serde.Serde[T]
	wrap  func(string) T
}

func (s planTyped[T]) String() string    { return "json" }
func (s planTyped[T]) WrappedSerde() any { return s.inner }
func (s planTyped[T]) Encode(dst []byte, v string) ([]byte, error) {
	return s.inner.Encode(dst, s.wrap(v))
}
func (s planTyped[T]) Decode(src []byte) (string, error) {
	v, err := s.inner.Decode(src)
	return strings.Trim(fmt.Sprint(v), "{}"), err
}

type (
	planV1 struct{ Old string }
	planV2 struct{ New string }
)

var (
	planOld       = &planTyped[planV1]{serde.JSON[planV1](), func(s string) planV1 { return planV1{s} }}
	planNew       = &planTyped[planV2]{serde.JSON[planV2](), func(s string) planV2 { return planV2{s} }}
	planConverted = &planTyped[planV2]{
		serde.Converted(planNew.inner, planOld.inner, func(v planV1) planV2 { return planV2{v.Old} }), planNew.wrap}
)

func TestPlanNamesWhatBecomesOfEachStore(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		check := func(x tally, code int, texts ...string) {
			w.T.Helper()
			binaryOf(w, "shop", x.declare).provenReadOnly().exits(code, "plan").says(texts...)
		}
		first := tally{name: "a", values: planOld}
		check(first, 0, "a new shop-a-changelog", "can start")
		w.Send("in", "k=1")
		w.OK(tallyRun(w, w.Config("shop"), first.declare))
		check(first, 0, "a kept")
		check(tally{name: "a", values: planConverted}, 0, "a converted")
		check(tally{name: "a", values: planNew}, 3, "a refused", "Old")
		check(tally{name: "a"}, 3, "a refused", "store.Version(1)")
		check(tally{name: "b"}, 0, "b new", "a removed", "it starts empty")
		check(tally{name: "b", values: planOld}, 3, "b refused", `store.Renamed("a")`)
		check(tally{name: "a", values: planOld, out: "2"}, 3, "a unchecked", "out2: it is written but does not exist")

		_, err := w.Admin.DeleteTopic(w.T.Context(), "shop-json-shapes-topic")
		w.OK(err)
		check(tally{name: "a", values: planNew}, 0, `fields that the type drops: ["Old"]`)
		w.Send("shop-a-changelog", "k=[")
		check(first, 3, "a refused", "cannot be decoded")
		w.Send("shop-a-changelog", `k={"Old":"|"}`)
		check(first, 0, "a kept")

		w.Send("in", "k=2")
		w.OK(tallyRun(w, w.Config("shop"), tally{}.declare))
		check(first, 3, "a refused", "from offset 1 to 2")
		binaryOf(w, "shop", first.declare).ok("plan", "--allow-moved-offsets=true").says("accepted by", "a build without")
	})
}

func TestPlanRefusesExactlyWhenRunDoes(t *testing.T) {
	t.Parallel()
	histories, seen := *planHistories, make(map[bool]int)
	for seed := range uint64(histories) {
		apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
			r, x := rand.New(rand.NewPCG(seed, 1)), tally{name: "a", values: planOld}
			for step := range 7 {
				next, c := x, w.Config("shop")
				c.AllowMovedOffsets = r.IntN(4) == 0
				if w.Send("in", "k=1"); step > 0 {
					planChange(w, r, &next)
				}
				b := binaryOf(w, "shop", next.declare).provenReadOnly()
				b.Config.AllowMovedOffsets = c.AllowMovedOffsets
				o := b.call(w.T.Context(), "plan", "-o", "json")
				err := tallyRun(w, c, next.declare)
				if seen[err == nil]++; o.code != map[bool]int{true: 0, false: 3}[err == nil] {
					w.T.Fatalf("seed %d, step %d: Run: %v; plan: %d %s%s", seed, step, err, o.code, o.stdout, o.stderr)
				}
				var p plan.Plan
				o.decode(&p)
				isState := errors.Is(err, kolk.ErrIncompatible) || errors.Is(err, kolk.ErrMovedOffsets)
				if isState && !strings.Contains(err.Error(), p.Refusals[0]) {
					w.T.Fatalf("seed %d, step %d: Run: %v; plan: %q", seed, step, err, p.Refusals)
				}
				if err == nil {
					x = next
				}
			}
		})
	}
	if t.Log("starts by success:", seen); seen[false] == 0 || seen[true] <= histories {
		t.Error("the histories are one-sided")
	}
}

// planChange changes the build or the cluster. Some changes fail, because their topic is missing.
func planChange(w *apptest.World, r *rand.Rand, x *tally) {
	ctx, log := w.T.Context(), "shop-"+x.name+"-changelog"
	at := func(n int64) kadm.Offsets { return kadm.Offsets{"in": {0: {Topic: "in", At: n, LeaderEpoch: -1}}} }
	switch r.IntN(20) {
	case 0, 1, 2, 3:
		x.name = []string{"a", "b", ""}[r.IntN(3)]
	case 4, 5, 6, 7, 8:
		x.values = []serde.Serde[string]{nil, planOld, planNew, planConverted}[r.IntN(4)]
	case 9, 10, 11:
		x.repartitions = !x.repartitions
	case 12:
		w.OK(w.Admin.CommitAllOffsets(ctx, "shop", at(0)))
	case 13:
		_, _ = w.Admin.DeleteGroup(ctx, "shop")
	case 14, 15:
		_, _ = w.Admin.DeleteTopic(ctx, []string{log, "shop-moved-repartition", "shop-json-shapes-topic"}[r.IntN(3)])
	case 16:
		_, _ = w.Admin.CreatePartitions(ctx, 1, "in")
	case 17:
		w.SendN(1, func(int) *kgo.Record { return &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("1")} })
		_, _ = w.Admin.DeleteRecords(ctx, at(-1))
	case 18:
		_, _ = w.Admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}, log)
	case 19:
		_, _ = w.Admin.AlterTopicConfigs(ctx,
			[]kadm.AlterConfig{{Name: "retention.ms", Value: new("86400000")}}, "shop-moved-repartition")
	}
}
