//go:build scenarios

package erasing

import (
	"crypto/sha256"
	"encoding/json/v2"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestBackfillRepairsWhereAnErasureRefusesTheRestore(t *testing.T) {
	hasBug := true
	inWorld(t, 1, func(b *topology.Builder) {
		customers := b.Stream(in).Filter(func(_, v string) bool { return !hasBug || v != "cy" }).
			GroupBy(func(_, v string) string { return v })
		customers.Count("totals", many)
		all := customers.Windowed(hours).Count("hours").
			Regroup(func(k window.Key[string], n int64) (string, usage) { return "all", usage{k.Key, n} })
		topology.WindowTableTop(all, "top", 2, units)
	}, func(w *world) {
		w.send(0, "x=ann x=ann x=ann x=bo")
		nightly := w.savepoint()
		w.send(0, "x=ann x=bo x=cy")
		w.run(0, eraseAnn)
		w.send(0, "x=bo")
		w.stop()
		hasBug = false
		w.run(3, replace, nightly).Says("backfill STORE --start "+nightly, "can replace totals, hours, top")
		w.start()
		w.run(0, "backfill totals hours --no-save --execute --start", nightly).Says("stays erased")
		w.Wait(5 * time.Second)
		w.run(0, "state scan totals").Says("bo 3 ", "cy 1 ").Lacks("ann")
		w.run(0, "state scan hours").Says("bo ", "cy ").Lacks("ann")
		w.run(0, "state scan top").Says(`"bo","Units":3`, `"cy","Units":1`).Lacks("ann")
	})
}

func TestRestoreRecommendsNoBackfillThatIsRefused(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		b.Stream(in).GroupBy(func(_, v string) string { return v }).Count("totals", many).
			GroupBy(func(_ string, n int64) (string, int64) { return "all", n }).Count("customers", many).
			Throttle("rarely", time.Minute)
	}, func(w *world) {
		w.send(0, "x=ann x=bo")
		nightly := w.savepoint()
		w.run(0, eraseAnn)
		w.stop()
		w.run(3, "backfill totals --start", nightly).Says("buffers records")
		w.run(3, replace, nightly).Says("restore a savepoint from after the erasure").Lacks("backfill STORE")
	})
}

func TestRestoreKeepsTheResultsOfLookupsOfAnErasedKey(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		b.Stream(other).JoinTable(b.Table("customers", in, many), func(_, region string) string { return region }).
			GroupBy(func(_, region string) string { return region }).Count("regions", many)
	}, func(w *world) {
		w.send(0, "ann=north bo=north")
		early := w.savepoint()
		w.Send("other", "ann=order")
		w.Wait(5 * time.Second)
		dir := w.savepoint()
		w.Send("other", "bo=order")
		w.Wait(5 * time.Second)
		w.run(0, "state erase customers ann --execute")
		w.stop()
		w.run(3, replace, early).Says(`other/0@0 would no longer find its row in "customers"`)
		w.run(0, replace, dir)
		w.start()
		w.Wait(5 * time.Second)
		w.run(0, "state get regions north").Says("north 2 ")
		w.run(3, "state get customers ann")
	})
}

func TestOnlyReplaceFinishesAnInterruptedReplace(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "ann bo")
		dir := w.savepoint()
		w.run(0, eraseAnn)
		w.stop()
		for _, step := range []kfake.Fault{
			{Keys: []kmsg.Key{kmsg.DeleteTopics}, Err: kerr.TopicDeletionDisabled, Count: -1},
			{Keys: []kmsg.Key{kmsg.Produce}, Topic: "app-totals-changelog", Err: kerr.InvalidRecord, Count: -1},
		} {
			fault := w.Fake.Fault(step)
			w.run(1, replace, dir).Says("run again with --replace").Lacks("`reset`")
			fault.Remove()
			const unfinished = "savepoint restore --replace` has not finished"
			err := w.Start(w.builder(), w.config()).Started()
			if !strings.Contains(fmt.Sprint(err), unfinished) {
				w.T.Errorf("after a failure of %s, the start has returned %v", step.Keys[0].Name(), err)
			}
			for _, command := range []string{"plan", "doctor", "backfill totals", "savepoint create " + w.T.TempDir(),
				"savepoint restore --execute " + dir} {
				w.run(3, command).Says(unfinished).Lacks("`reset`")
			}
			w.run(3, "reset").Says("savepoint restore --replace", "--allow-erased-history")
			w.run(0, "reset --allow-erased-history").Says(unfinished)
		}
		w.run(0, replace, dir)
		w.start()
		w.expectOnlyBo("1")
	})
}

func TestFlagsOfARestoreDoNotUndoAnEarlierErasure(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "ann bo")
		w.run(0, eraseAnn)
		dir, file := w.savepoint(), filepath.Join(w.T.TempDir(), "rows")
		w.stop()
		w.run(3, replace+" --from in=earliest", dir).Says("before the savepoint", "in/0@0 would bring it back")
		const ann, bo = `{"key":"ann","value":1}`, `{"key":"bo","value":7}`
		w.OK(os.WriteFile(file, []byte(ann+"\n"+bo), 0o600))
		w.run(3, replace, dir, "--rows", "totals="+file).Says("take its rows out of the file")
		w.OK(os.WriteFile(file, []byte(bo), 0o600))
		w.run(0, replace+" --from in/0@1", dir, "--rows", "totals="+file)
		w.start()
		w.expectOnlyBo("8")
	})
}

func (w *world) editManifest(dir string, edit func(*savepoint.Manifest)) {
	s, err := savepoint.Open(dir)
	w.OK(err)
	edit(&s.Manifest)
	manifest, err := json.Marshal(s.Manifest)
	w.OK(err)
	w.OK(os.WriteFile(filepath.Join(dir, "manifest.json"), manifest, 0o600))
	w.OK(os.WriteFile(filepath.Join(dir, "manifest.sha256"), fmt.Appendf(nil, "%x", sha256.Sum256(manifest)), 0o600))
}

// withoutJournal makes a manifest one of 0.7.0.
func withoutJournal(m *savepoint.Manifest) { m.Journal = nil }

// setCreated gives a savepoint of 0.7.0 the time of another machine's clock.
func (w *world) setCreated(dir string, at time.Time) {
	w.editManifest(dir, func(m *savepoint.Manifest) { m.Journal, m.Created = nil, at })
}

func TestOffsetsOrderAnErasureAndASavepointWhoseClocksDiffer(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.send(0, "ann bo")
		before := w.savepoint()
		w.send(0, "bo")
		idle, at := w.savepoint(), time.Now()
		w.run(0, eraseAnn)
		w.send(0, "ann")
		after := w.savepoint()
		w.stop()
		w.setCreated(before, at.Add(30*time.Second))
		w.setCreated(idle, at.Add(30*time.Second))
		w.setCreated(after, at.Add(-30*time.Second))
		w.run(3, replace, idle).Says("at about the time of the savepoint")
		w.run(0, replace, after)
		w.run(0, "state get totals ann --changelog").Says("ann 1 ")
		w.run(0, replace, before)
		w.run(3, "state get totals ann --changelog")
	})
}

func TestRecordFromTheFutureDoesNotUndoAnErasure(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		records := b.Stream(in)
		records.GroupByKey().Count("totals", many)
		records.GroupBy(func(_, v string) string { return v }).Count("payers", many)
	}, func(w *world) {
		w.send(0, "ann=bo")
		dir := w.savepoint()
		w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("bo"), Value: []byte("ann"), Timestamp: time.Now().Add(time.Minute)})
		w.Wait(5 * time.Second)
		w.run(0, eraseAnn)
		w.stop()
		w.run(3, replace, dir).Says(`store "payers"`, "in/0@1 may bring it back")
	})
}

func TestErasedKeyDoesNotReachARenamedOrNewStore(t *testing.T) {
	counts := func(names ...string) func(*topology.Builder) {
		return func(b *topology.Builder) {
			customers := b.Stream(in).GroupByKey()
			for _, name := range names {
				customers.Count(name, many)
			}
		}
	}
	inWorld(t, 1, counts("totals"), func(w *world) {
		w.send(0, "ann bo")
		dir := w.savepoint()
		w.SendAtOnce(&kgo.Record{Topic: "other", Key: []byte("ann"), Value: []byte("1"), Timestamp: start})
		w.send(0, "bo")
		w.run(0, eraseAnn)
		w.stop()
		w.declare = counts("renamed")
		w.run(3, replace, dir).Says("this build lacks that store")
		w.declare = func(b *topology.Builder) {
			counts("totals")(b)
			b.Stream(other).GroupByKey().Count("added", many)
		}
		w.run(3, replace, dir).Says(`other/0@0 would bring it to the new store "added"`)
		w.declare = counts("totals", "added")
		w.run(0, replace, dir)
		w.start()
		w.Wait(5 * time.Second)
		w.run(0, "state scan added").Says("bo 1 ").Lacks("ann")
	})
}

func TestRestoreKnowsOfAnErasureDuringItsWaitForAStaticMember(t *testing.T) {
	inWorld(t, 1, totals, func(w *world) {
		w.stop()
		w.configure = func(c *kolk.Config) { c.InstanceID = "a" }
		w.start()
		w.send(0, "ann bo")
		dir, done := w.savepoint(), make(chan struct{})
		go func() {
			defer close(done)
			w.run(0, replace, dir)
		}()
		w.Wait(500 * time.Millisecond)
		w.run(0, "state erase totals ann --execute")
		w.stop()
		<-done
		w.run(3, "state get totals ann --changelog")
		w.run(0, "state get totals bo --changelog").Says("bo 1 ")
	})
}

// userWithout adds a user who has all the application's ACLs except one operation. The user is
// named after that operation.
func userWithout(operation string, g *graph.Graph) kfake.Opt {
	var all []kfake.ACL
	for _, a := range admin.ACLs(g, "app", nil, admin.Writes) {
		acl := kfake.ACL{Name: a.Name, Pattern: kmsg.ACLResourcePatternTypeLiteral, Allow: true}
		acl.Resource, _ = kmsg.ParseACLResourceType(a.Resource)
		if a.IsPrefix {
			acl.Pattern = kmsg.ACLResourcePatternTypePrefixed
		}
		for _, name := range a.Operations {
			acl.Operation, _ = kmsg.ParseACLOperation(name)
			if name != operation {
				all = append(all, acl)
			}
		}
	}
	return kfake.User("PLAIN", operation, "secret", all...)
}

func TestRestoreDeletesNothingThatItCouldNotWriteAgain(t *testing.T) {
	w := &world{declare: func(b *topology.Builder) {
		customers := b.Stream(in).GroupByKey()
		customers.Reduce("texts", many, func(sum, v string) string { return sum + v })
		customers.Windowed(hours).Count("hours")
	}}
	top, err := w.builder().Build()
	if err != nil {
		t.Fatal(err)
	}
	as := func(user string, allowsLargeRows bool) {
		w.configure = func(c *kolk.Config) {
			c.Kafka = []kgo.Opt{kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism())}
			if allowsLargeRows {
				c.InternalTopics.Config["max.message.bytes"] = "3000000"
			}
		}
	}
	opts := []kfake.Opt{kfake.EnableSASL(), kfake.EnableACLs(), userWithout("nothing", graph.GraphOf(top)),
		userWithout("ALTER_CONFIGS", graph.GraphOf(top))}
	apptest.Run(t, map[string]int32{"in": 1}, func(base *apptest.World) {
		w.World = base
		as("nothing", true)
		client, err := kgo.NewClient(append(w.config().Kafka, kgo.Dialer(w.Net.DialContext),
			kgo.SeedBrokers(w.Fake.ListenAddrs()...))...)
		w.OK(err)
		defer client.Close()
		w.Client = client
		w.start()
		half := "ann=" + strings.Repeat("x", 600_000)
		w.Send("in", half, half)
		w.Wait(5 * time.Second)
		dir := w.savepoint()
		w.Send("in", "bo=x")
		w.Wait(5 * time.Second)
		w.stop()
		as("ALTER_CONFIGS", true)
		w.run(3, replace, dir).Says("grant ALTER_CONFIGS on topic app-hours-changelog")
		as("nothing", false) // it may not ask the brokers for their limit
		w.run(3, replace, dir).Says("raise the setting topic.max.message.bytes")
		as("nothing", true)
		w.run(0, "state get texts bo --changelog")
		w.run(0, replace, dir)
	}, opts...)
}
