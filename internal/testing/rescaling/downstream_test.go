//go:build scenarios

package rescaling

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// A repartition topic with one writer is in order, so the limits after it move without surveys.
func TestMergeAfterASingleWriterLosesNothing(t *testing.T) {
	declare := func(b *topology.Builder) {
		none := b.Stream(rows).FilterValues(func(string) bool { return false })
		countWindows(b.Stream(in).Repartition("keys", topology.Partitions(1)).Merge(none))
	}
	inWorld(t, 1, func(w *world) {
		r := w.start("app", declare).Ready()
		for round := range 8 {
			if round == 3 {
				w.grow(3, "in")
			}
			w.setRows("row")
			w.now = w.now.Add(-time.Minute)
			w.rounds(1)
		}
		w.ends(r, "restart the application")
		w.start("app", declare).Ready()
		w.expect(2, 2, 2)
	})
}

// From 4 to 8 no key is misplaced, and catch-up drains the repartition topic with the old count.
func TestCatchUpMakesNoRecordOfANewPartitionLate(t *testing.T) {
	declare := func(b *topology.Builder) { countWindows(b.Table("rows", in, few).Stream().Repartition("keys")) }
	inBothModes(t, "table", 4, func(w *world) {
		r := w.start("app", declare).Ready()
		w.rounds(3)
		w.grow(8, "in")
		w.rounds(4)
		w.ends(r, "from 4 to 8")
		w.command(0, declare, "savepoint catch-up --execute")
		w.command(0, declare, "savepoint restore --execute --application copy", w.save(declare))
		w.start("copy", declare).Ready()
		w.expect(2, 2, 2)
	})
}

func TestBuildCanStartBeforeItsNewRepartitionTopicHasOffsets(t *testing.T) {
	t.Run("exactly-once", func(t *testing.T) { startBeforeOffsets(t, kolk.ExactlyOnce) })
	// Here the topic has records before its writer has committed any.
	t.Run("at-least-once", func(t *testing.T) { startBeforeOffsets(t, kolk.AtLeastOnce) })
}

func startBeforeOffsets(t *testing.T, guarantee kolk.Guarantee) {
	twice := func(s stream) {
		s.GroupByKey().Count("first", few)
		count(s.Repartition("later"))
	}
	after := func(b *topology.Builder) { twice(b.Stream(in).Repartition("keys")) }
	inWorld(t, 1, func(w *world) {
		w.guarantee = guarantee
		r := w.start("app", func(b *topology.Builder) { twice(b.Stream(in)) }).Ready()
		w.rounds(1)
		w.expect(1)
		w.OK(r.Stop())
		// As during a long restore, the reader of the new topic does not commit.
		var mayCommit atomic.Bool
		defer mayCommit.Store(true)
		w.Fake.ControlKey(int16(kmsg.OffsetCommit), func(q kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			info := w.Fake.TopicInfo("app-keys-repartition")
			isOfNewTopic := slices.ContainsFunc(q.(*kmsg.OffsetCommitRequest).Topics,
				func(t kmsg.OffsetCommitRequestTopic) bool { return t.Topic == info.Topic || t.TopicID == info.TopicID })
			return nil, errors.New("lost"), isOfNewTopic && !mayCommit.Load()
		})
		c := w.Config("app")
		c.Workers, c.Guarantee = 3, guarantee
		w.Start(builder(after), c)
		w.rounds(4)
		w.command(0, after, "plan")
		mayCommit.Store(true)
		if guarantee == kolk.ExactlyOnce { // else a commit may merge or repeat updates
			w.expect(1, 2, 3, 4, 5)
		}
	})
}
