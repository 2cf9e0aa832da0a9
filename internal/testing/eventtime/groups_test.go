//go:build scenarios

package eventtime

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// teams ranks and counts the players of each team. The value of a player is its team.
func teams(b *topology.Builder) {
	b.Default(serde.JSON[[]string]())
	players := b.Table("players", in, many).OnCommit().GroupBy(func(k, v string) (string, string) { return v, k })
	topology.TableTop(players, "best", many, 3, asItIs).Lists().
		Changes(func(_ string, c topology.Change[[]string]) string {
			if c.New == nil {
				return ""
			}
			return strings.Join(*c.New, " ")
		}).SelectKey(func(k, _ string) string { return "best of " + k }).To(out)
	players.CountDistinct("size", many, asItIs).Changes(countText[string]).To(out)
	b.Stream(in).GroupByKey().Windowed(tenSeconds).Reduce("last", func(_, v string) string { return v }).OnCommit().
		Regroup(func(k window.Key[string], v string) (string, string) { return "windowed " + v, k.Key }).
		CountDistinct("windowed", asItIs).Changes(countText[window.Key[string]]).
		Map(func(k window.Key[string], v string) (string, string) { return k.Key, v }).To(out)
}

func countText[K any](_ K, c topology.Change[int64]) string {
	if c.New == nil {
		return ""
	}
	return fmt.Sprint(*c.New)
}

// The first instance dies when it has sent a move to team B, and stored none. For the second,
// OnCommit merges that move with later ones.
func TestRowIsInOneGroupAfterACrashBeforeGroupBy(t *testing.T) {
	inWorld(t, 1, func(w world) {
		c := w.Config("app")
		c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, time.Second
		first := w.Start(builder(teams), c).Ready()
		w.SendAtOnce(record("in", "ada", "A", past), record("in", "bob", "A", past))
		w.Wait(10 * time.Second)
		var refused []*kfake.FaultHandle
		for _, topic := range []string{"app-players-changelog", "app-last-changelog"} {
			refused = append(refused, w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: topic,
				Err: kerr.NotEnoughReplicas, Count: -1}))
		}
		w.SendAtOnce(record("in", "ada", "B", past), record("in", "bob", "B", past), record("in", "eve", "B", past))
		w.Wait(5 * time.Second)
		if got := len(w.Read("app-size-repartition")); got != 7 {
			t.Fatalf("%d changes were sent before the crash, want 7", got)
		}
		first.Cable.Unplug()
		for _, fault := range refused {
			fault.Remove()
		}
		w.SendAtOnce(record("in", "ada", "C", past), record("in", "bob", "A", past), record("in", "eve", "C", past))
		c.StateDir = t.TempDir()
		w.Start(builder(teams), c)
		got := w.results(3 * time.Minute)
		maps.DeleteFunc(got, func(_, v string) bool { return v == "" })
		want := map[string]string{"A": "1", "C": "2", "best of A": "bob", "best of C": "eve ada",
			"windowed A": "1", "windowed C": "2"}
		if !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
