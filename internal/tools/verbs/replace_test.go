//go:build scenarios

package verbs_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// restoredContent returns what a reset and a restore make of a savepoint.
func restoredContent(w *apptest.World, b binary, dir string) []string {
	b.ok("reset", "--execute")
	b.restore(0, dir)
	return savepointContent(w, b.savepoint())
}

func (b binary) hasContent(w *apptest.World, want []string) {
	w.T.Helper()
	if diff := cmp.Diff(want, savepointContent(w, b.savepoint())); diff != "" {
		w.T.Fatalf("the state (-want +got):\n%s", diff)
	}
}

// isRefusedOrRight starts an instance. If it runs, the totals must be those of all input.
func (s *savedShop) isRefusedOrRight() (isRefused bool) {
	s.t.Helper()
	c := s.w.Config("shop")
	c.AllowMovedOffsets = true
	r := s.w.Start(s.Builder(), c)
	err := r.Started()
	if errors.Is(err, kolk.ErrIncompatible) {
		if text := err.Error(); !strings.Contains(text, "`savepoint restore --replace` has not finished") {
			s.t.Errorf("the refusal names another command: %s", text)
		}
		return true
	}
	s.w.OK(err)
	totalsBecome(s.w, s.Shop, s.input)
	s.w.OK(r.Stop())
	return false
}

func TestSavepointReplaceSurvivesAKillAtEachRequest(t *testing.T) {
	t.Parallel()
	stride := tier.Pick(35, 23)
	if *savepointStride > 0 {
		stride = *savepointStride
	}
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir, sent, refusals := s.savepoint(), 150, 0
		want := restoredContent(w, s.binary, dir)
		for n, more := stride, true; more; n += stride {
			s.send(sent, sent+2)
			s.finish(s.binary) // with the disk of the replaced state
			s.send(sent+2, sent+4)
			sent += 4
			more = savepointKilled(w, s.binary, n, "savepoint", "restore", dir, "--replace", "--execute")
			w.Wait(7 * time.Second) // for the session of the killed restore
			if s.isRefusedOrRight() {
				refusals++
			}
			s.restore(0, dir, "--replace")
			s.hasContent(w, want)
		}
		if refusals == 0 {
			t.Error("no restore was killed half way")
		}
	})
}

func TestSavepointReplaceEqualsResetAndRestoreForEveryState(t *testing.T) {
	t.Parallel()
	savepointWorld(t, nil, func(w *apptest.World) {
		d, b := savepointDriver(w), binaryOf(w, "app", savepointEvery)
		d.CreateTopics()
		d.FillGlobal()
		b.whileRunning(func() { d.Process(0, 2) })
		dir := b.savepoint()
		b.restore(0, dir, "--replace").says("app is restored")
		got := savepointContent(w, b.savepoint())
		if diff := cmp.Diff(restoredContent(w, b, dir), got); diff != "" {
			t.Errorf("the state (-three steps +one):\n%s", diff)
		}
		if *savepointStride > 0 {
			b.restore(0, dir, "--replace")
			b.whileRunning(func() {
				d.Process(2, everystate.Steps)
				savepointEquals(w, "output.txt", d.Output())
			})
		}
	})
}

func TestSavepointReplaceKeepsAnInstanceOutMeanwhile(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir, done := s.savepoint(), make(chan outcome, 1)
		s.send(150, 160)
		w.Slow(kmsg.DeleteTopics, 2*time.Second)
		go func() { done <- s.call(w.T.Context(), "savepoint", "restore", dir, "--replace", "--execute") }()
		w.Wait(3 * time.Second)
		if !s.isRefusedOrRight() {
			t.Error("an instance has started after the first deletion")
		}
		(<-done).says("shop is restored")
		s.finish(s.binary)
	})
}

func TestSavepointReplaceChecksBeforeItDeletes(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir, broken, reader := s.savepoint(), w.T.TempDir(), s.provenReadOnly()
		s.restore(verbs.Negative, dir).says("savepoint restore --replace")
		reader.restore(verbs.Usage, dir, "--replace", "--retire")
		w.OK(os.CopyFS(broken, os.DirFS(dir)))
		files, _ := filepath.Glob(broken + "/*.zst")
		w.OK(os.Truncate(files[0], 20))
		s.whileRunning(func() {
			reader.restore(verbs.Negative, dir, "--replace").says("stop all instances").lacks("reset refused")
			dry := []string{"savepoint", "restore", "--replace"}
			reader.exits(verbs.Negative, append(dry, dir)...).
				says("deleted first", "shop-totals-changelog", "must stop before --execute").lacks("refused")
			reader.exits(verbs.Negative, append(dry, dir, "--output", "json")...).says(`"must_stop"`)
			reader.exits(verbs.Negative, append(dry, broken)...).says("damaged").lacks("must stop")
		})
		reader.restore(verbs.Negative, broken, "--replace").says("damaged")
		reader.ok("savepoint", "restore", dir, "--replace").says("deleted first", "shop-totals-changelog", "Nothing was")

		s.send(150, 260)
		savepointGrow(w, 6, "events", "plans")
		s.send(260, 300)
		reader.restore(verbs.Negative, s.savepoint(), "--replace").says("run `savepoint catch-up`")
		s.ok("savepoint", "catch-up", "--execute") // it needs the old state
		dir = s.savepoint()
		s.restore(0, dir, "--replace").says("shop-totals-changelog 2 to 6")
		reader.restore(0, dir, "--replace").says("has finished before")
		s.finish(s.binary)
	})
}

func TestSavepointReplaceKeepsThePauseAndHoldsBackDeadLetters(t *testing.T) {
	t.Parallel()
	shop := func() *topology.Builder {
		b := tally{name: "a", repartitions: true}.declare()
		b.Stream(tallyTopic("bad")).Filter(func(_, _ string) bool { panic("no") }).To(tallyTopic("out"))
		return b
	}
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "bad": 1, "dead": 1}, func(w *apptest.World) {
		b := dlqBinary(w, "shop", shop)
		w.Send("in", "k=1")
		dlqRun(w, b)
		dir := b.savepoint()
		w.Send("bad", "k=1")
		w.Send("in", "k=2")
		b.whileRunning(func() {
			w.Wait(10 * time.Second)
			b.ok("pause", "--execute")
		})
		w.Send("in", "k=3")
		b.restore(0, dir, "--replace").says("is paused, and stays so")
		b.ok("dlq", "list").says("before-reset")
		before := len(w.Read("out"))
		r := w.Start(shop(), dlqBinary(w, "shop", shop).Config)
		w.Wait(10 * time.Second)
		if n := len(w.Read("out")) - before; n != 0 {
			t.Errorf("%d results during the pause", n)
		}
		b.ok("resume", "--execute")
		w.Wait(10 * time.Second)
		w.OK(r.Stop())
		tallyIs(w, "out", "|||")
	})
}

func TestSavepointReplaceDeletesNothingWithoutTheACLsToRestore(t *testing.T) {
	t.Parallel()
	shop := tally{name: "a", repartitions: true}.declare
	top, err := shop().Build()
	if err != nil {
		t.Fatal(err)
	}
	opts := []kfake.Opt{kfake.EnableSASL(), kfake.EnableACLs()}
	lacking := []string{"CREATE", "WRITE", "DELETE"}
	for _, user := range append(lacking, "all") {
		var all []kfake.ACL
		for _, a := range admin.ACLs(graph.GraphOf(top), "shop", nil, admin.Writes) {
			acl := kfake.ACL{Name: a.Name, Pattern: kmsg.ACLResourcePatternTypeLiteral, Allow: true}
			acl.Resource, _ = kmsg.ParseACLResourceType(a.Resource)
			if a.IsPrefix {
				acl.Pattern = kmsg.ACLResourcePatternTypePrefixed
			}
			for _, name := range a.Operations {
				acl.Operation, _ = kmsg.ParseACLOperation(name)
				if name != user || a.Name != "shop-a-changelog" {
					all = append(all, acl)
				}
			}
		}
		opts = append(opts, kfake.User("PLAIN", user, "secret", all...))
	}
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		as := func(user string) binary {
			b := binaryOf(w, "shop", shop)
			b.Config.Kafka = append(b.Config.Kafka, kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()))
			return b
		}
		b := as("all")
		client, err := kgo.NewClient(append(slices.Clip(b.Config.Kafka), kgo.SeedBrokers(w.Fake.ListenAddrs()...))...)
		w.OK(err)
		defer client.Close()
		w.Client = client
		w.Send("in", "k=1")
		dlqRun(w, b)
		dir := b.savepoint()
		w.Send("in", "k=2")
		dlqRun(w, b)
		want := savepointContent(w, b.savepoint())
		for _, operation := range lacking {
			as(operation).restore(verbs.Negative, dir, "--replace").says("grant " + operation + " on topic shop-a-changelog")
			as(operation).ok("backfill", "--all")
			as(operation).exits(verbs.Negative, "backfill", "--all", "--execute", "--save", w.T.TempDir()).
				says("grant " + operation + " on topic shop-a-changelog")
		}
		b.hasContent(w, want)
		parent := w.T.TempDir()
		b.ok("backfill", "--all", "--execute", "--no-save", "--save", parent)
		recomputed, _ := filepath.Glob(parent + "/*")
		b.restore(0, recomputed[0], "--replace")
		b.restore(0, dir, "--replace")
	}, opts...)
}

// liveRows returns the rows that a task would restore of some stores.
func liveRows(w *apptest.World, stores []string) map[string]string {
	rows := make(map[string]string)
	for _, store := range stores {
		for _, r := range w.Read("shop-" + store + "-changelog") {
			name := fmt.Sprintf("%s/%d %q", store, r.Partition, r.Key)
			rows[name] = string(r.Value)
			if r.Value == nil {
				delete(rows, name)
			}
		}
	}
	return rows
}

func TestSavepointReplaceLeavesOutWhatTheErasureHasDeleted(t *testing.T) {
	t.Parallel()
	for names, declare := range erasable() {
		stores := strings.Fields(names)
		if *savepointStride == 0 && !slices.Contains([]string{"top", "list"}, stores[0]) {
			continue
		}
		t.Run(stores[0], func(t *testing.T) {
			apptest.Run(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w *apptest.World) {
				r := newStateRig(w, ofStream(declare))
				instance := r.run("a")
				for i, value := range strings.Fields("y1 z2") {
					sendTo(w, 0, time.Duration(i)*time.Second, "gone", value)
					sendTo(w, 0, time.Duration(i)*time.Second, "gone2", value)
				}
				w.Wait(3 * time.Second)
				dir := r.savepoint()
				w.Wait(3 * time.Second)
				erase := []string{"erase", stores[0], "gone"}
				if stores[0] == "min" {
					erase = append(erase, "--rows-gone")
				}
				r.correct(0, erase...).says("Committed")
				w.Wait(3 * time.Second)
				w.OK(instance.Stop())
				want := liveRows(w, stores)
				if stores[0] == "list" { // a processor
					r.restore(verbs.Negative, dir, "--replace").says("does not tell whether also from")
				} else {
					r.restore(0, dir, "--replace").says("leave out erased keys: 1")
				}
				got := liveRows(w, stores)
				if stores[0] == "seen" { // a restore clears the values of a deduplication
					for name := range got {
						got[name] = want[name]
					}
				}
				if diff := cmp.Diff(want, got); diff != "" {
					w.T.Errorf("the rows (-erased +restored):\n%s", diff)
				}
			})
		})
	}
}
