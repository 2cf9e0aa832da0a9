//go:build scenarios

package onelog

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// Adding or removing an input changes the ranks of the others, while records in flight keep theirs.
func TestTieGoesByTopicNameAfterADeployChangesTheInputs(t *testing.T) {
	for name, c := range map[string]struct {
		direct, moved topic
		addsInput     bool
	}{
		"added":   {in, other, true},
		"removed": {other, in, false},
	} {
		merging := func(hasInput bool, opensIn time.Duration) job {
			return ordered(func(b *topology.Builder) {
				all := b.Stream(c.direct).Merge(b.Stream(c.moved).Repartition("moved"))
				all.Process("slow", func() slowInit { return slowInit{opensIn} })
				numbers(all)
				if hasInput {
					numbers(b.Stream(timed("audit")))
				}
			})
		}
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				_, err := w.Admin.CreateTopic(w.T.Context(), 1, 1, nil, "audit")
				w.OK(err)
				w.send(in, event{ID: "tea", N: 1, At: w.at(-hour)})
				w.send(other, event{ID: "tea", N: 2, At: w.at(-hour)})
				r := w.Start(builder(merging(!c.addsInput, 5*second)), w.Config("app"))
				w.Wait(3 * second)
				w.OK(r.Stop())
				if len(w.Read("app-moved-repartition")) != 1 || len(w.lines()) > 0 {
					w.T.Fatal("no record is in flight")
				}
				w.start(kolk.Config{}, merging(c.addsInput, 0))
				w.Wait(2 * second)
				if got, want := w.lines(), []string{"tea=1", "tea=2"}; !slices.Equal(got, want) {
					w.T.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}
