//go:build scenarios

package erasing

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/topology"
)

const (
	restore  = "savepoint restore --execute"
	backfill = "backfill totals hours --allow-missing-history --no-save --execute"
)

// rename gives the next instances and commands another application name.
func (w *world) rename(app string) { w.configure = func(c *kolk.Config) { c.Application = app } }

// deny makes the brokers hide a topic, as they do without an ACL. It returns the undo.
func (w *world) deny(topic string) func() {
	return w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: topic, Err: kerr.TopicAuthorizationFailed,
		Count: -1}).Remove
}

func byValue(b *topology.Builder) {
	b.Stream(in).GroupBy(func(_, v string) string { return v }).Count("totals", many)
}

func TestErasedKeyStaysErasedUnderANewName(t *testing.T) {
	for _, savepointIs := range []string{"earlier", "earlier, of 0.7.0", "later", "later, of 0.7.0"} {
		t.Run(savepointIs, func(t *testing.T) {
			inWorld(t, 2, totals, func(w *world) {
				w.send(0, "ann ann bo")
				dir := w.savepoint()
				w.run(0, eraseAnn)
				if strings.HasPrefix(savepointIs, "later") {
					dir = w.savepoint()
				}
				if strings.HasSuffix(savepointIs, "0.7.0") {
					w.editManifest(dir, withoutJournal)
				}
				w.run(0, "state set totals bo 9 --execute")
				w.stop()
				w.rename("app2")
				w.run(0, restore+" --retire", dir).Lacks("erasures are known only")
				w.start()
				w.expectOnlyBo("1")
				w.run(0, "state journal").Says("erase totals", "erase hours").Lacks("set totals")
				w.run(0, backfill).Says("stays erased")
				w.expectOnlyBo("1")
			})
		})
	}
}

func TestRestoreUnderANewNameIsRefusedIfItWouldBringAKeyBack(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "bo")
		dir := w.savepoint()
		w.send(0, "ann")
		w.run(0, eraseAnn)
		later := w.savepoint()
		w.stop()
		allow := w.deny("app-control-topic")
		unjournaled := w.savepoint()
		w.rename("app2")
		w.run(3, restore, later).Says("grant READ on topic app-control-topic")
		allow()
		w.run(3, restore, dir).Says("in/0@1 would bring it back", "restore a savepoint from after the erasure")
		allow = w.deny("app2-control-topic")
		w.run(3, restore, unjournaled).Says("cannot be copied", "on topic app2-control-topic")
		allow()
		w.run(0, restore+" --retire", later)
		w.start()
		w.expectOnlyBo("1")
	})
}

func TestNewNameNeedsNoControlTopicWithoutCorrections(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "bo")
		dir := w.savepoint()
		w.rename("app2")
		w.deny("app2-control-topic")
		w.run(0, restore, dir)
		w.run(0, "state get totals bo --changelog").Says("bo 1 ")
	})
}

func TestRestoreKnowsTheErasuresOfTheApplicationThatHasTakenOver(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "ann bo")
		dir := w.savepoint()
		w.stop()
		w.rename("app2")
		w.run(0, restore+" --retire", dir)
		w.start()
		w.run(0, eraseAnn)
		w.stop()
		w.rename("app3")
		w.run(0, restore, dir).Says("leave out erased keys: 1")
		w.run(3, "state get totals ann --changelog")
		w.run(0, "state get totals bo --changelog")
	})
}

func TestErasureDuringOrAfterARestoreKeepsItFromSucceeding(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "ann bo cy")
		dir, done := w.savepoint(), make(chan struct{})
		isFirst := true
		w.Fake.ControlKey(kmsg.CreateTopics.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			if isFirst {
				isFirst = false
				w.Fake.SleepControl(func() { <-done })
			}
			return nil, nil, false
		})
		go func() {
			defer close(done)
			w.Wait(5 * time.Second)
			w.run(0, "state erase totals ann --execute")
		}()
		w.run(1, restore+" --application app2", dir).Says("during the restore", "has been run again")
		w.run(0, restore+" --application app2", dir)
		w.run(0, "state scan totals --changelog --application app2").Says("bo", "cy").Lacks("ann")
		w.run(0, restore+" --application app2", dir).Says("has finished before")
		w.run(0, "state erase totals cy --execute")
		w.run(3, restore+" --application app2", dir).Says("--replace")
	})
}

// The mirror has other offsets, and all its records are dated before the erasure.
func TestFailoverSucceedsAndCarriesTheJournal(t *testing.T) {
	dir := t.TempDir()
	var created string
	both := func(b *topology.Builder) {
		totals(b)
		b.Stream(in).GroupBy(func(_, v string) string { return v }).Count("payers", many)
	}
	inWorld(t, 1, both, func(w *world) {
		w.send(0, "bo=bo bo=bo bo=bo ann=ann")
		w.run(0, eraseAnn)
		w.run(0, "savepoint create --execute", dir)
		s, err := savepoint.Open(dir)
		w.OK(err)
		created = s.Created.Format(time.RFC3339)
	})
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(base *apptest.World) {
		w := &world{World: base, declare: both}
		w.send(0, "ann=ann bo=bo")
		w.run(3, restore+" --from in=earliest", dir).Says("in/0@0 would bring it back", "give a later --from")
		allow := w.deny("app-control-topic")
		w.run(0, "savepoint restore --from in/0@1 --application app2", dir).Says("known only up to " + created)
		allow()
		w.run(0, restore+" --from in/0@1", dir).Says("erasures are known only up to " + created)
		w.start()
		w.expectOnlyBo("4")
		w.run(0, "state journal").Says("erase totals", "erase payers")
	}, kfake.ClusterID("mirror"))
}

func TestRestoreSucceedsIfTheControlTopicIsLost(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "ann bo")
		w.run(0, eraseAnn)
		dir := w.savepoint()
		w.stop()
		_, err := kadm.NewClient(w.Client).DeleteTopic(w.T.Context(), "app-control-topic")
		w.OK(err)
		w.run(0, replace, dir).Says("erasures are known only up to")
		w.start()
		w.run(0, backfill).Says("stays erased")
		w.expectOnlyBo("1")
	})
}

func TestRowsOfAKeyThatHasReturnedCanBeLoaded(t *testing.T) {
	inWorld(t, 1, byValue, func(w *world) {
		w.send(0, "x=ann x=ann")
		w.run(0, eraseAnn)
		w.send(0, "x=ann")
		dir, file := w.savepoint(), filepath.Join(w.T.TempDir(), "rows")
		w.OK(os.WriteFile(file, []byte(`{"key":"ann","value":1}`), 0o600))
		w.rename("app2")
		w.run(0, restore, dir, "--rows", "totals="+file)
		w.run(0, "state get totals ann --changelog").Says("ann 1 ")
	})
}

// isSaved reports whether a key or a value in a savepoint has a text.
func (w *world) isSaved(dir, text string) (has bool) {
	s, err := savepoint.Open(dir)
	w.OK(err)
	for _, t := range s.Topics {
		w.OK(s.Rows(t)(w.T.Context(), func(_ int32, r *engine.Record) error {
			has = has || bytes.Contains(r.Key, []byte(text)) || bytes.Contains(r.Value, []byte(text))
			return nil
		}))
	}
	return has
}

func TestSavepointAfterAnErasureLacksTheValue(t *testing.T) {
	inWorld(t, 2, func(b *topology.Builder) {
		b.Table("homes", in, many).GroupBy(func(_, v string) (string, string) { return "all", v }).
			Reduce("streets", many, both, func(all, v string) string { return strings.Replace(all, v, "", 1) })
	}, func(w *world) {
		w.send(0, "ann=MillLane bo=OldRoad")
		w.send(1, "bo=NewRoad")
		if !w.isSaved(w.savepoint(), "MillLane") {
			w.T.Fatal("the savepoint before the erasure lacks the value")
		}
		w.run(0, "state erase homes ann --execute")
		w.Wait(5 * time.Second)
		dir := w.savepoint()
		if w.isSaved(dir, "MillLane") || w.isSaved(dir, "ann") {
			w.T.Error("the savepoint after the erasure has the key or its value")
		}
		w.rename("app2")
		w.run(0, restore, dir)
		w.run(0, "state scan homes --changelog").Says("NewRoad").Lacks("ann").Lacks("OldRoad")
		w.run(0, "state get streets all --changelog").Says("NewRoad").Lacks("MillLane").Lacks("OldRoad")
	})
}

func TestSavepointAfterAnErasureKeepsTheVersionsOfOtherKeys(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		b.VersionedTable("homes", in, many, 24*time.Hour).Store()
	}, func(w *world) {
		w.send(0, "ann=MillLane bo=OldRoad")
		w.send(1, "ann=MillRoad bo=NewRoad")
		w.run(0, eraseAnn)
		dir := w.savepoint()
		if w.isSaved(dir, "Mill") || !w.isSaved(dir, "OldRoad") || !w.isSaved(dir, "NewRoad") {
			w.T.Error("the savepoint must have both versions of bo, and none of ann")
		}
	})
}

func TestBackfillFindsAnErasedKeyThatARestoreHasMoved(t *testing.T) {
	inWorld(t, 1, byValue, func(w *world) {
		w.send(0, "x=a x=b x=c x=d x=bo")
		erased := []string{"a", "b", "c", "d"}
		for _, key := range erased {
			w.run(0, "state erase totals --execute", key)
		}
		dir := w.savepoint()
		w.stop()
		_, err := kadm.NewClient(w.Client).UpdatePartitions(w.T.Context(), 4, "in")
		w.OK(err)
		w.Wait(time.Minute)
		w.rename("app2")
		w.run(0, restore+" --retire", dir)
		w.start()
		w.run(0, "backfill totals --allow-missing-history --no-save --execute").Lacks("not found")
		w.Wait(5 * time.Second)
		w.run(0, "state get totals bo")
		for _, key := range erased {
			w.run(3, "state get totals", key)
		}
	})
}
