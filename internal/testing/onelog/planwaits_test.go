//go:build scenarios

package onelog

import (
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func folded(from topic) job {
	return func(b *topology.Builder) { b.Stream(from).GroupByKey().Reduce("folded", few, mix) }
}

func latest(from topic) job {
	return func(b *topology.Builder) { b.Stream(from).ToTable("latest", few) }
}

func TestPlanNamesEachWait(t *testing.T) {
	untimed := topology.JSONTopic[event]("in")
	inWorld(t, 1, func(w *world) {
		for name, c := range map[string]struct {
			declare job
			want    []string // the parts of the one line
		}{
			"a count":    {func(b *topology.Builder) { b.Stream(in).GroupBy(byRef).Count("n", few) }, nil},
			"no TimedBy": {latest(untimed), nil},
			"InLogOrder": {latest(in.InLogOrder()), nil},
			"AnyOrder":   {func(b *topology.Builder) { b.Stream(in).GroupBy(byRef, topology.AnyOrder()).Reduce("sum", few, mix) }, nil},
			"ToTable":    {latest(in), []string{"Topic in is sorted for latest (planwaits_test.go:", "up to 2s", "InLogOrder()"}},
			"Reduce":     {folded(in), []string{"Topic in is sorted for folded (", "AnyOrder()"}},
			"Reduce by another key": {func(b *topology.Builder) { b.Stream(in).GroupBy(byRef).Reduce("sum", few, mix) },
				[]string{"Topic in is sorted for sum (", "AnyOrder()"}},
			"a repartition topic": {func(b *topology.Builder) { b.Stream(untimed).GroupBy(byRef).Reduce("sum", few, mix) },
				[]string{"Repartition topic sum is sorted for sum (", "AnyOrder()"}},
			"sessions": {func(b *topology.Builder) {
				b.Stream(untimed).GroupBy(byRef).Sessions(window.Sessions(minute)).Reduce("visits", mix)
			}, []string{"Repartition topic visits is sorted for visits (", "a shorter delay"}},
			"a join of streams": {func(b *topology.Builder) {
				numbers(rekeyed(b).Join("pairs", b.Stream(other), window.Following(minute), mix))
			}, []string{"Repartition topic by-ref is sorted for pairs", "a shorter delay"}},
		} {
			lines := slices.DeleteFunc(strings.Split(w.verb(0, strict(c.declare), "plan"), "\n"), func(line string) bool {
				return !strings.HasPrefix(line, "Wait: ")
			})
			isMissing := func(part string) bool { return !strings.Contains(lines[0], part) }
			if len(lines) != min(len(c.want), 1) || slices.ContainsFunc(c.want, isMissing) {
				w.T.Errorf("%s: got %q, want %q", name, lines, c.want)
			}
		}
		w.plan(latest(in)).Lacks("Wait:")
	})
}

// A topic in log order is read as 0.7.0 has read each topic.
func TestPlanAnnouncesThatADeployBeginsToSort(t *testing.T) {
	byAnotherKey := func(from topic) job {
		return func(b *topology.Builder) { b.Stream(from).GroupBy(byRef).Reduce("sum", few, mix) }
	}
	const announcement = "Notice: topic in: this build begins to sort the records by event time, so results come up to 2s later"
	for newTopic, declare := range map[string]func(topic) job{"; it copies them to app-in-sorted-repartition,": latest, "; the state": byAnotherKey} {
		inWorld(t, 2, func(w *world) {
			deploy := func(next job) {
				app := w.start(kolk.Config{}, strict(next))
				w.send(in, event{ID: "a", Ref: "b"})
				w.Wait(10 * second)
				w.OK(app.Stop())
			}
			w.plan(strict(declare(in))).Lacks("begins to sort")
			deploy(declare(in.InLogOrder()))
			w.plan(strict(declare(in))).Says(announcement+newTopic, "before a rollback", "This build can start.")
			deploy(declare(in))
			w.plan(strict(declare(in))).Lacks("begins to sort")
		})
	}
}
