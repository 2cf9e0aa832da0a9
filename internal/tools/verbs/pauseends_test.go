//go:build scenarios

package verbs_test

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// The end of "in" comes a second later than that of "rows". Meanwhile both get records, which a
// pause at those two ends would part.
func TestEndsOfAPauseAreOfOneMoment(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "rows": 1}, func(w heldShop) {
		_, _, err := w.Fake.AddNode(1, 9093)
		w.OK(errors.Join(err, w.Fake.MoveTopicPartition("in", 0, 1), w.Fake.MoveTopicPartition("rows", 0, 0)))
		slow := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "in", Err: kerr.NotLeaderForPartition, Count: -1})
		pauses, ended := w.Pauses("shop"), make(chan error)
		var ends pause.Offsets
		go func() {
			var err error
			ends, err = pauses.EndsAtOnce(w.T.Context(), []string{"in", "rows"})
			ended <- err
		}()
		w.Wait(time.Second)
		w.send(w.record("in", 1, "k", "x"), w.record("rows", 2, "k", "y"))
		slow.Remove()
		w.OK(<-ended)
		if ends["in"][0] != 1 || ends["rows"][0] != 1 {
			t.Errorf("the ends are %v, want both after their record", ends)
		}
	})
}
