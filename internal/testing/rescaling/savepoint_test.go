//go:build scenarios

package rescaling

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

func windowsOnInput(b *topology.Builder) { countWindows(b.Stream(in)) }

func windowsOnKeys(b *topology.Builder) { countWindows(b.Stream(in).Repartition("keys", four)) }

// outgrowWindows leaves a stopped application with an open window, and a backlog in 6 partitions.
func (w *world) outgrowWindows() {
	r := w.start("app", windowsOnInput).Ready()
	w.rounds(3)
	w.OK(r.Stop())
	w.grow(6, "in")
	w.rounds(4)
}

func TestInsertedRepartitionRestoresAnOlderSavepoint(t *testing.T) {
	inBothModes(t, "windows", 4, func(w *world) {
		w.outgrowWindows()
		w.command(0, windowsOnKeys, "savepoint restore --execute --application copy", w.save(windowsOnInput))
		w.start("copy", windowsOnKeys).Ready()
		w.expect(2, 2, 2)
	})
}

func TestInsertedRepartitionRefusesRowsOfAnotherPartitioner(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		w.hash = graph.Librdkafka
		w.outgrowWindows()
		printed := w.command(verbs.Negative, windowsOnKeys, "savepoint restore --application copy", w.save(windowsOnInput))
		w.saysOnce(printed, "store windows cannot move to 4 partitions")
	})
}

// The first window has closed before the deploy, so the record that comes for it must be late.
func TestInsertedRepartitionRestoresASavepointFromItsDeploy(t *testing.T) {
	for _, held := range [][]int32{{0, 1, 2, 3}, {1, 3}} {
		inBothModes(t, fmt.Sprint(held), 4, func(w *world) {
			began := w.now
			w.outgrowWindows()
			release := w.holdFirstCommits("app-keys-repartition", held)
			defer release()
			c := w.Config("app")
			c.Workers = 10
			r := w.Start(w.builder(windowsOnKeys), c)
			w.Wait(5 * time.Second)
			_ = r.Stop() // its last commits may fail
			release()
			w.command(0, windowsOnKeys, "savepoint restore --execute --application copy", w.save(windowsOnKeys))
			w.now = began
			w.rounds(1)
			w.start("copy", windowsOnKeys).Ready()
			w.expect(2, 2, 2)
		})
	}
}

// Only the writers commit, and that of rows is idle. The first record in the new topics is late.
func TestSavepointFromADeployOfSeveralRepartitionsIsRestored(t *testing.T) {
	before := func(b *topology.Builder) {
		windowsOnInput(b)
		b.Stream(rows).GroupByKey().Count("changes", few)
	}
	after := func(b *topology.Builder) {
		countWindows(b.Stream(in).Repartition("keys").Repartition("again"))
		b.Stream(rows).Repartition("more").GroupByKey().Count("changes", few)
	}
	inWorld(t, 1, func(w *world) {
		w.guarantee = kolk.AtLeastOnce
		began := w.now
		r := w.start("app", before).Ready()
		w.rounds(3)
		stopped := w.now
		w.setRows("row")
		w.expect(2)
		w.OK(r.Stop())
		w.now = began
		w.rounds(1)
		w.now = stopped
		w.rounds(4)
		var releases []func()
		for _, name := range []string{"keys", "again", "more"} {
			releases = append(releases, w.holdFirstCommits("app-"+name+"-repartition", []int32{0}))
		}
		c := w.Config("app")
		c.Workers, c.Guarantee = 5, w.guarantee
		r = w.Start(builder(after), c)
		w.Wait(5 * time.Second)
		_ = r.Stop() // the held commits fail
		for _, release := range releases {
			release()
		}
		w.command(0, after, "plan")
		w.command(0, after, "savepoint restore --execute --application copy", w.save(after))
		w.start("copy", after).Ready()
		w.expect(2, 2, 2)
	})
}

func TestSavepointFromADeployKeepsTheIDsOfADeduplication(t *testing.T) {
	once := func(s stream) { count(s.Deduplicate("seen", time.Hour, func(k, _ string) string { return k })) }
	after := func(b *topology.Builder) { once(b.Stream(in).Repartition("keys")) }
	inWorld(t, 1, func(w *world) {
		w.guarantee = kolk.AtLeastOnce
		r := w.start("app", func(b *topology.Builder) { once(b.Stream(in)) }).Ready()
		w.rounds(1)
		w.OK(r.Stop())
		release := w.holdFirstCommits("app-keys-repartition", []int32{0})
		defer release()
		c := w.Config("app")
		c.Workers, c.Guarantee = 2, w.guarantee
		r = w.Start(builder(after), c)
		w.rounds(4)
		_ = r.Stop() // the held commit fails
		release()
		w.command(0, after, "savepoint restore --execute --application copy", w.save(after))
		w.start("copy", after).Ready()
		w.expect(1)
	})
}

func TestBacklogOfATaskWithoutACommitBeginsAtItsStartPosition(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.rounds(1)
		from := topology.From(topology.At(w.now))
		declare := func(b *topology.Builder) { count(b.Stream(in, from)) }
		w.OK(w.start("app", declare).Ready().Stop())
		_, err := w.Admin.DeleteOffsets(w.T.Context(), "app", kadm.TopicsSet{"in": {1: {}}})
		w.OK(err)
		w.grow(4, "in")
		backlog := regexp.MustCompile(`(?m)^\W*in\W+1\W`)
		if printed := w.command(0, declare, "savepoint catch-up"); backlog.MatchString(printed) {
			t.Errorf("want no backlog before the start position, got:\n%s", printed)
		}
		w.counts["in"] = 2 // the producer has not learnt of the new partitions
		w.rounds(1)
		if printed := w.command(0, declare, "savepoint catch-up"); !backlog.MatchString(printed) {
			t.Errorf("want a backlog in partition 1, got:\n%s", printed)
		}
	})
}

func TestCatchUpStopsWhenItsLeaseExpires(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		r := w.start("app", onInput).Ready()
		w.rounds(1)
		w.OK(r.Stop())
		w.grow(2, "in")
		w.rounds(1)
		var downUntil time.Time // the broker runs one control function at a time
		w.Fake.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.DropControl()
			downUntil = time.Now().Add(pause.LeaseTime + 10*time.Second)
			return nil, nil, false
		})
		isControl := func(t kmsg.ProduceRequestTopic) bool {
			return t.Topic == control.Topic("app") || t.TopicID == w.Fake.TopicInfo(control.Topic("app")).TopicID
		}
		w.Fake.ControlKey(int16(kmsg.Produce), func(q kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			isDown := time.Now().Before(downUntil)
			return nil, errors.New("lost"), isDown && slices.ContainsFunc(q.(*kmsg.ProduceRequest).Topics, isControl)
		})
		w.saysOnce(w.command(verbs.Failed, onInput, "savepoint catch-up --execute"), "its lease has expired")
		w.expect(1)
	})
}
