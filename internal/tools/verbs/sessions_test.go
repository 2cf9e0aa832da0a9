//go:build scenarios

package verbs_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestSessionsAreExplainedAndComparedWithAFile(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := binaryOf(w, "shop", func() *topology.Builder {
			b, text := topology.NewUnordered(), serde.String()
			b.Stream(topology.NewTopic("in", text, text)).GroupByKey().Sessions(window.Sessions(2*time.Second)).
				Reduce("visits", func(sum, v string) string { return sum + v }).Final().
				To(topology.NewTopic("out", window.SessionKeySerde(text), text))
			return b
		})
		w.Send("in", "a=x", "a=y", "b=p", "b=q", "b=r", "b=s", "b=t")
		_, stop := b.start()
		defer stop()
		w.Wait(10 * time.Second)
		b.ok("explain", "visits", "b", "--show", "0").says("pqrs pqrst t 5 changes")

		compare := []string{"reconcile", "--topic", "out", "--file", "-"}
		b.stdin = "key,start,end,value\na,1700000001000,1700000002000,xy\nb,1700000003000,1700000007000,pqrst\n"
		b.exits(verbs.CannotTell, compare...).says("still open")
		b.ok(append(compare, "--until=2023-11-14T22:13:23Z")...).says("equal: 1 rows")
		b.stdin += "lost,1700000001000,1700000002000,z\n"
		b.exits(verbs.Negative, compare...).says("missing lost")
	})
}
