//go:build scenarios

package deploys

import (
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

// counting returns a job that counts the records of some topics.
type counting func(inputs ...string) job

func inEachShape(t *testing.T, body func(*world, counting)) {
	for _, shape := range []string{"GroupByKey", "GroupBy", "Ordered"} {
		count := func(inputs ...string) job {
			return func(b *topology.Builder) {
				if shape == "Ordered" {
					apptest.Strict(b)
				}
				s := b.Stream(topic(inputs[0]))
				for _, name := range inputs[1:] {
					s = s.Merge(b.Stream(topic(name)))
				}
				if shape != "GroupByKey" {
					s = s.SelectKey(byValue)
				}
				s.GroupByKey().Count("counts", few).To(out)
			}
		}
		inWorld(t, shape, func(w *world) { body(w, count) })
	}
}

func (w *world) deleteOffsets(topic string, partitions ...int32) {
	w.T.Helper()
	w.stop()
	var set kadm.TopicsSet
	set.Add(topic, partitions...)
	_, err := w.Admin.DeleteOffsets(w.T.Context(), "app", set)
	w.OK(err)
}

func (w *world) expectRefusal(declare job) error {
	w.T.Helper()
	err := w.Start(builder(declare), w.Config("app")).Started()
	if !errors.Is(err, kolk.ErrMovedOffsets) {
		w.T.Fatalf("the start returns %v, want ErrMovedOffsets", err)
	}
	return err
}

func TestInputIsAddedRemovedAndAddedAgain(t *testing.T) {
	inEachShape(t, func(w *world, count counting) {
		w.send("other", "a=a")
		w.deploy(count("in"))
		w.send("in", "a=a", "d=d")
		w.deploy(count("other", "in"))
		w.send("other", "a=a")
		w.expect(counts{"a": 3, "d": 1})
		w.deploy(count("in"))
		w.send("other", "d=d")
		w.send("in", "a=a")
		w.deploy(count("in", "other"))
		w.send("other", "a=a")
		w.expect(counts{"a": 5, "d": 2})
		w.deleteOffsets("other", 0, 1)
		w.expectRefusal(count("in", "other"))
	})
}

func TestInputIsReplaced(t *testing.T) {
	count := func(input string) job {
		return func(b *topology.Builder) { b.Stream(topic(input)).GroupBy(byValue).Count("counts", few).To(out) }
	}
	inWorld(t, "GroupBy", func(w *world) {
		w.deploy(count("in"))
		w.send("in", "a=a")
		w.deploy(count("other"))
		w.send("other", "a=a")
		w.expect(counts{"a": 2})
		w.deleteOffsets("other", 0, 1)
		w.expectRefusal(count("other"))
	})
}

func TestTableIsJoinedUpstreamOfAnExistingCount(t *testing.T) {
	inWorld(t, "GroupBy", func(w *world) {
		w.send("other", "a=x")
		w.deploy(func(b *topology.Builder) { b.Stream(topic("in")).GroupBy(byValue).Count("counts", few).To(out) })
		w.send("in", "a=x")
		w.deploy(func(b *topology.Builder) {
			b.Stream(topic("in")).JoinTable(b.Table("rows", topic("other"), few), byValue).
				GroupBy(byValue).Count("counts", few).To(out)
		})
		w.send("in", "a=y")
		w.expect(counts{"x": 2})
	})
}

func TestStartWhenOnlyOneTaskHasCommittedTheNewInput(t *testing.T) {
	inEachShape(t, func(w *world, count counting) {
		w.deploy(count("in"))
		w.send("in", "a=a", "d=d")
		w.stop()
		before, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		w.OK(err)
		w.deploy(count("in", "other"))
		w.deleteOffsets("other", 1)
		w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "app", kadm.Offsets{"in": {1: before["in"][1].Offset}}))
		w.deploy(count("in", "other"))
		w.send("other", "a=a", "d=d")
		w.expect(counts{"a": 2, "d": 2})
	})
}

// Brokers expire the offsets of a topic that the group no longer reads.
func TestInputComesBackAfterItsOffsetsHaveExpired(t *testing.T) {
	inEachShape(t, func(w *world, count counting) {
		w.deploy(count("in", "other"))
		w.send("other", "a=a")
		read, err := w.Admin.ListEndOffsets(w.T.Context(), "other")
		w.OK(err)
		for range 2 {
			w.deploy(count("in"))
			w.send("in", "a=a", "d=d")
		}
		w.send("other", "a=a")
		w.deleteOffsets("other", 0, 1)
		w.expectRefusal(count("in", "other"))

		_, err = w.Admin.DeleteRecords(w.T.Context(), read.Offsets())
		w.OK(err)
		w.deploy(count("in", "other"))
		w.send("other", "d=d")
		w.expect(counts{"a": 4, "d": 3})
	})
}

func TestInputComesBackAtTheTimeThatTheRefusalNames(t *testing.T) {
	both := func(from topology.Offset) job {
		return func(b *topology.Builder) {
			b.Stream(topic("in")).Merge(b.Stream(topic("other"), topology.From(from))).GroupByKey().Count("counts", few).To(out)
		}
	}
	inWorld(t, "busy input", func(w *world) {
		w.deploy(both(topology.Earliest))
		// The last record and the removal are in the same second.
		w.Wait(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
		w.OK(w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "other", Key: []byte("a"), Value: []byte("a")}).FirstErr())
		w.Wait(200 * time.Millisecond)
		w.deploy(func(b *topology.Builder) { b.Stream(topic("in")).GroupByKey().Count("counts", few).To(out) })
		w.send("other", "a=a", "d=d")
		w.deleteOffsets("other", 0, 1)
		named := regexp.MustCompile(`\d{4}-\S+Z`).FindString(w.expectRefusal(both(topology.Earliest)).Error())
		at, err := time.Parse(time.RFC3339, named)
		w.OK(err)
		w.deploy(both(topology.At(at)))
		w.expect(counts{"a": 2, "d": 1})
	})
}

func TestInputThatCountsNowhereComesBack(t *testing.T) {
	count := func(b *topology.Builder) topology.Table[string, int64] {
		return b.Stream(topic("in")).GroupByKey().Count("counts", few)
	}
	joined := func(b *topology.Builder) {
		b.Stream(topic("other")).JoinTable(count(b), func(_ string, n int64) int64 { return n }).To(out)
	}
	inWorld(t, "JoinTable", func(w *world) {
		w.deploy(joined)
		w.send("in", "a=a")
		w.send("other", "a=a")
		w.deploy(func(b *topology.Builder) { count(b) })
		w.send("in", "a=a")
		w.deleteOffsets("other", 0, 1)
		w.deploy(joined)
		w.expect(counts{"a": 2})
	})
}

// Release 0.4.0 returns ErrMovedOffsets here, and programs may test for it.
func TestRemovedRepartitionedIsRefusedAsMovedOffsets(t *testing.T) {
	inWorld(t, "table", func(w *world) {
		w.deploy(func(b *topology.Builder) { b.Table("tickets", topic("in").Repartitioned(), few).Store() })
		w.send("in", "a=a", "d=d")
		w.stop()
		w.expectText(w.expectRefusal(func(b *topology.Builder) { tickets(b).Store() }), "was removed", true)
	})
}

func TestInputOfToTableComesBackUnlessItIsMerged(t *testing.T) {
	merged := func(b *topology.Builder) {
		b.Stream(topic("in")).Merge(b.Stream(topic("other"))).ToTable("rows", few).Store()
	}
	inWorld(t, "ToTable", func(w *world) {
		w.deploy(merged)
		w.send("other", "a=old")
		w.deploy(func(b *topology.Builder) { b.Stream(topic("in")).ToTable("rows", few).Store() })
		w.send("in", "a=new")
		w.deleteOffsets("other", 0, 1)
		w.expectRefusal(merged)
		w.deploy(func(b *topology.Builder) {
			b.Stream(topic("in")).ToTable("rows", few).Join(b.Stream(topic("other")).ToTable("others", few), byValue).
				MapValues(func(string) int64 { return 1 }).To(out)
		})
		w.expect(counts{"a": 1})
	})
}
