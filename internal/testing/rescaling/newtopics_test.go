//go:build scenarios

package rescaling

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// holdFirstCommits leaves some partitions without offsets, as a long restore does.
func (w *world) holdFirstCommits(topic string, partitions []int32) (release func()) {
	var isReleased atomic.Bool
	isHeld := func(p kmsg.OffsetCommitRequestTopicPartition) bool { return slices.Contains(partitions, p.Partition) }
	w.Fake.ControlKey(int16(kmsg.OffsetCommit), func(q kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		id := w.Fake.TopicInfo(topic).TopicID
		hasHeld := slices.ContainsFunc(q.(*kmsg.OffsetCommitRequest).Topics, func(t kmsg.OffsetCommitRequestTopic) bool {
			return (t.Topic == topic || t.TopicID == id) && slices.ContainsFunc(t.Partitions, isHeld)
		})
		return nil, errors.New("lost"), hasHeld && !isReleased.Load()
	})
	return func() { isReleased.Store(true) }
}

func TestRepartitionBeforeAJoinIsNewUntilItsTaskCommits(t *testing.T) {
	const topic = "app-keys-repartition"
	join := func(b *topology.Builder, left stream) {
		pairs := left.Join("pairs", b.Stream(rows), window.Within(time.Hour), func(l, _ string) string { return l })
		count(pairs.Repartition("later"))
	}
	before := func(b *topology.Builder) { join(b, b.Stream(in)) }
	after := func(b *topology.Builder) { join(b, b.Stream(in).Repartition("keys", topology.Partitions(2))) }
	for _, held := range [][]int32{{0}, {0, 1}} {
		t.Run(fmt.Sprint(held), func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				r := w.start("app", before).Ready()
				w.setRows("row")
				w.rounds(1)
				w.expect(1)
				w.OK(r.Stop())
				w.grow(4, "in")
				release := w.holdFirstCommits(topic, held)
				defer release()
				c := w.Config("app")
				c.Workers = 8
				r = w.Start(builder(after), c)
				w.rounds(4)
				w.command(0, after, "plan")
				release()
				w.expect(1, 2, 3, 4, 5)
				w.OK(r.Stop())

				// Now the offsets are really lost. The other input has been idle since the deploy.
				var lost kadm.TopicsSet
				lost.Add(topic, held...)
				_, err := w.Admin.DeleteOffsets(w.T.Context(), "app", lost)
				w.OK(err)
				err = w.start("app", after).Failed()
				if !errors.Is(err, kolk.ErrMovedOffsets) {
					w.T.Errorf("Run returns %v, want ErrMovedOffsets", err)
				}
			})
		})
	}
}

func TestRepartitionTopicKeepsItsCountBeforeItsFirstCommit(t *testing.T) {
	const topic = "app-counts-repartition"
	before := func(b *topology.Builder) { b.Stream(in).To(rows) }
	inWorld(t, 3, func(w *world) {
		r := w.start("app", before).Ready()
		w.rounds(1)
		w.OK(r.Stop())

		w.Create(topic, 1) // as a broker does
		w.ends(w.start("app", regrouped), "--delete --topic "+topic)
		_, err := w.Admin.DeleteTopics(w.T.Context(), topic, "app-counts-changelog")
		w.OK(err)

		release := w.holdFirstCommits(topic, []int32{0, 1, 2})
		defer release()
		c := w.Config("app")
		c.Workers = 6
		r = w.Start(builder(regrouped), c)
		w.rounds(3)
		w.grow(4, "in")
		w.rounds(1)
		w.ends(r, "restart the application")
		w.command(0, regrouped, "plan")
		release()
		w.start("app", regrouped).Ready()
		w.expect(1, 2, 3, 4)
		w.hasPartitions("app-counts-changelog", 3)
	})
}

// The topic "keys" is co-partitioned with the input "others" only through that of the aggregate.
func TestAggregateOfAGrownTableStaysWithTheInputThatItJoins(t *testing.T) {
	others := topology.NewTopic("others", serde.String(), serde.String())
	with := func(rows topic) job {
		return func(b *topology.Builder) {
			events := b.Stream(in).Repartition("keys")
			counts := b.Table("rows", rows, few).GroupBy(func(k, v string) (string, string) { return k, v }).
				Count("counts", few)
			events.JoinTable(counts, func(_ string, n int64) int64 { return n }).To(out)
			b.Stream(others).JoinTable(counts, func(_ string, n int64) int64 { return n }).To(out)
		}
	}
	inWorld(t, 2, func(w *world) {
		w.Create("others", 2)
		before, after := with(rows), with(rows.Repartitioned(four))
		r := w.start("app", before).Ready()
		w.setRows("row")
		w.expect()
		w.grow(3, "rows")
		w.ends(r, "restore it with .Repartitioned(topology.Partitions(4)) on the Topic of rows")
		w.command(0, after, "savepoint restore --execute --application copy", w.save(before))
		w.start("copy", after).Ready()
		w.rounds(1)
		w.expect(1)
		w.hasPartitions("copy-counts-changelog", 2)
	})
}
