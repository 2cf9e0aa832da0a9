//go:build scenarios

package verbs_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The end of "in" comes a second later than that of "rows". Meanwhile both get records.
func TestPauseAtTheEndsPartsNoPairOfAJoin(t *testing.T) {
	join := func(b *topology.Builder) migrateStream {
		return judgedIn(b).LeftJoin("pairs", b.Stream(migrateTopic("rows")), window.Within(5*time.Second).Grace(time.Second),
			func(_ string, partner *string) string { return fmt.Sprint(partner != nil) })
	}
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		_, _, err := w.Fake.AddNode(1, 9093)
		w.OK(errors.Join(err, w.Fake.MoveTopicPartition("in", 0, 1), w.Fake.MoveTopicPartition("rows", 0, 0)))
		shop := w.processes(join)
		slow := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "in", Err: kerr.NotLeaderForPartition, Count: -1})
		ended := make(chan outcome)
		go func() { ended <- shop.call(w.T.Context(), "pause", "--at", "end", "--execute") }()
		w.Wait(time.Second)
		w.send(w.record("in", 1, "k", "x"), w.record("rows", 2, "k", "y"), w.record("in", 60, "later", "z"))
		slow.Remove()
		w.Wait(5 * time.Second)
		w.run("shop", join)
		(<-ended).says("paused")
		w.want(map[string]string{"k": "true"})
	})
}
