//go:build scenarios

package erasing

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

const replace = "savepoint restore --replace --execute"

func totals(b *topology.Builder) {
	customers := b.Stream(in).GroupByKey()
	customers.Count("totals", many).To(topology.NewTopic("out", serde.String(), serde.Int64()))
	customers.Windowed(hours).Count("hours")
}

func (w *world) savepoint() string {
	dir := w.T.TempDir()
	w.Wait(time.Second)
	w.run(0, "savepoint create --execute", dir)
	w.Wait(time.Second)
	return dir
}

func (w *world) stop() { w.OK(w.instance.Stop()) }

// expectOnlyBo checks the stores, and the last results in the output.
func (w *world) expectOnlyBo(total string) {
	w.T.Helper()
	w.Wait(5 * time.Second)
	w.run(3, "state get totals ann --changelog")
	w.run(3, "state get hours ann --changelog")
	w.run(0, "state get totals bo").Says("bo " + total + " ")
	var last []byte
	for _, r := range w.Read("out") {
		if string(r.Key) == "ann" {
			last = r.Value
		}
	}
	if last != nil {
		w.T.Errorf("the output has the erased key again: %x", last)
	}
}

func TestErasedKeyStaysErasedThroughARestoreAndABackfill(t *testing.T) {
	for _, isSavedBefore := range []bool{false, true} {
		inWorld(t, 2, totals, func(w *world) {
			w.send(0, "ann ann bo")
			dir := w.savepoint()
			w.send(1, "bo")
			w.run(0, eraseAnn)
			if !isSavedBefore {
				dir = w.savepoint()
			}
			w.run(0, "state set totals bo 9 --execute")
			w.stop()
			w.run(0, replace, dir).Says("that are undone: 1")
			w.start()
			w.expectOnlyBo("2")
			w.run(0, "state journal").Says("erase totals", "erase hours").Lacks("set totals")
			w.run(0, "backfill totals hours --allow-missing-history --no-save --execute").Says("stays erased")
			w.expectOnlyBo("2")
			w.stop()
			w.run(0, "reset --allow-erased-history --execute")
			w.run(0, "state journal").Says("erase totals")
		})
	}
}

func TestRestoreLeavesAnErasedKeyOutOfItsFollowersAndKeepsItsNewRecords(t *testing.T) {
	inWorld(t, 2, func(b *topology.Builder) {
		b.Stream(in).GroupByKey().Count("totals", many).
			Filter(func(_ string, n int64) bool { return n > 1 }).Stored("regulars")
	}, func(w *world) {
		w.send(0, "ann ann bo bo")
		dir := w.savepoint()
		w.run(0, "state erase totals ann --execute")
		w.send(1, "ann")
		w.stop()
		w.run(0, replace, dir).Says("leave out erased keys: 1")
		w.start()
		w.run(0, "state scan regulars --changelog").Says("bo 2").Lacks("ann")
		w.Wait(5 * time.Second)
		w.run(0, "state get totals ann").Says("ann 1 ")
	})
}

func TestRestoreThatWouldBringAnErasedKeyBackIsRefused(t *testing.T) {
	for _, c := range []struct {
		declare     func(*topology.Builder)
		since, says string
	}{
		{totals, "ann", "in/0@2 would bring it back"},
		{byValue, "order=ann", "in/0@2 may bring it back"},
		{billing, "", "has saved rows that follow from it"},
	} {
		inWorld(t, 1, c.declare, func(w *world) {
			w.send(0, "ann=ann bo=bo")
			dir := w.savepoint()
			w.send(0, c.since)
			w.run(0, eraseAnn+" --reason 4711")
			later := w.savepoint()
			w.stop()
			w.run(3, replace, dir).Says("after the savepoint", `reason "4711"`, c.says).Lacks("ann ")
			w.run(0, replace, later)
			w.run(3, "state get totals ann --changelog")
			w.run(0, "state get totals bo --changelog")
		})
	}
}
