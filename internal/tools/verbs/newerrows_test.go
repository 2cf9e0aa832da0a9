//go:build scenarios

package verbs_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// joinsNewerRows joins records whose event times are before all rows. It adds a mark to the value "2".
func (w heldShop) joinsNewerRows(mark string) declaration {
	return func(b *topology.Builder) migrateStream {
		rows := b.Table("table", migrateTopic("table").Repartitioned(), migrateBound)
		in := migrateTopic("in").TimedBy(func(_, v string) time.Time {
			return w.began.Add(time.Duration(judgedScore(v)) * time.Second)
		})
		return b.Stream(in).Repartition("again").JoinTable(rows, func(v, row string) string {
			return row + v + map[string]string{"2": mark}[v]
		})
	}
}

func TestReconcileIsEqualBehindRowsThatAreNewerThanTheEvents(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "table": 2, "out": 1}, func(w heldShop) {
		a, b := judgedApart()
		w.processes(w.joinsNewerRows(""), w.record("table", 100, a, "A"), w.record("in", 200, a, "1"),
			w.record("in", 300, b, "1"), // comes before its row, and finds none
			w.record("table", 400, b, "B"), w.record("in", 500, a, "2"), w.record("in", 600, b, "3"),
		).ok("reconcile").says("topic out equal 3")
		migrateBinary(w.World, "shop", w.joinsNewerRows("!")).exits(verbs.CannotTell, "reconcile", "-o", "json").
			finds("topic out " + a + " unknown")
	})
}

func TestReconcileIsEqualBehindTwoTablesWithNewerRows(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "table": 2, "more": 2, "out": 1}, func(w heldShop) {
		twice := func(mark string) declaration {
			return func(b *topology.Builder) migrateStream {
				more := b.Table("more", migrateTopic("more").Repartitioned(), migrateBound)
				return w.joinsNewerRows(mark)(b).SelectKey(func(_, _ string) string { return "b" }).Repartition("twice").
					JoinTable(more, migrateJoin)
			}
		}
		w.processes(twice(""), w.record("table", 100, "a", "A"), w.record("more", 110, "b", "B"),
			w.record("in", 200, "a", "1"), w.record("in", 300, "a", "2")).ok("reconcile").says("topic out equal 2")
		migrateBinary(w.World, "shop", twice("!")).exits(verbs.CannotTell, "reconcile", "-o", "json").
			finds("topic out b unknown")
	})
}

func TestReconcileGoesOnWhenExpiredWindowsAreDeleted(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		b := w.processes(func(b *topology.Builder) migrateStream { return w.heldMinutes(judgedIn(b), 1) },
			w.record("in", 1, "a", "x"), w.record("in", 600, "a", "x"))
		const log = "shop-minutes-changelog"
		first, id := w.Read(log)[0], w.Fake.TopicInfo(log).TopicID
		var isDeleted atomic.Bool
		w.Fake.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			for _, topic := range req.(*kmsg.FetchRequest).Topics {
				if (topic.TopicID == id || topic.Topic == log) && !isDeleted.Swap(true) {
					if err := w.Fake.DeleteRecords(log, 0, first.Offset+1); err != nil {
						t.Error(err)
					}
				}
			}
			return nil, nil, false
		})
		if b.ok("reconcile").says("store minutes equal 1"); !isDeleted.Load() {
			t.Error("no record was deleted during the read")
		}
	})
}
