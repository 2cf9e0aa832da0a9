//go:build scenarios

package verbs_test

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// refunds sums up amounts in the order of their times. A refund fails while isBroken is set.
type refunds struct {
	binary
	w        *apptest.World
	isBroken atomic.Bool
	// needsReplay lets a refund fail unless it is a replayed one.
	needsReplay atomic.Bool
}

func (s *refunds) declare() *topology.Builder {
	b := topology.New()
	check := func(r processor.Record[string, string]) bool {
		_, isCopy := r.Headers.Get(dlq.ReplayHeader)
		if strings.HasPrefix(r.Value, "-") && (s.isBroken.Load() || s.needsReplay.Load() && !isCopy) {
			panic("no refunds")
		}
		return true
	}
	add := func(x, y string) string {
		m, _ := strconv.Atoi(x)
		n, _ := strconv.Atoi(y)
		return strconv.Itoa(m + n)
	}
	b.Stream(tallyTopic("in").TimedByTimestamp()).FilterRecord(check, topology.Named("check")).
		GroupByKey().Reduce("totals", store.FiniteKeys(9), add).To(tallyTopic("out"))
	return b
}

// withRefunds has a stopped application with a total of 100.
func withRefunds(t *testing.T, body func(*refunds)) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1, "dead": 1}, func(w *apptest.World) {
		s := &refunds{w: w}
		s.binary = dlqBinary(w, "shop", s.declare)
		w.Send("in", "ann=100")
		s.totals("100")
		body(s)
	})
}

// fail lets a refund of 30 become a dead letter, and mends the cause.
func (s *refunds) fail() {
	s.isBroken.Store(true)
	s.w.Send("in", "ann=-30")
	s.totals("100")
	s.isBroken.Store(false)
}

func (s *refunds) replay() { s.ok("dlq", "replay", "--execute").says("sent: 1.") }

// totals runs the application, and checks its last result.
func (s *refunds) totals(want string) {
	s.t.Helper()
	dlqRun(s.w, s.binary)
	s.endsWith("out", want)
}

func (s *refunds) endsWith(topic, want string) {
	s.t.Helper()
	all := s.w.Read(topic)
	if len(all) == 0 {
		s.t.Fatalf("%s has no total", topic)
	}
	if got := string(all[len(all)-1].Value); got != want {
		s.t.Fatalf("the total in %s is %s, want %s", topic, got, want)
	}
}

// rollBack leaves the offsets as 0.7.0 commits them.
func (s *refunds) rollBack() {
	all, err := s.w.Admin.FetchOffsets(s.t.Context(), "shop")
	s.w.OK(err)
	var offsets kadm.Offsets
	for _, o := range all.Sorted() {
		m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(o.Metadata))
		s.w.OK(err)
		m.Source.Readings = meta.Readings{}
		o.Metadata = m.Encode()
		offsets.Add(o.Offset)
	}
	s.w.OK(s.w.Admin.CommitAllOffsets(s.t.Context(), "shop", offsets))
}

func TestReplayedRecordCountsOnceAfterARestore(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		before := s.savepoint()
		s.fail()
		failed := s.savepoint()
		s.replay()
		s.totals("70")
		for _, dir := range []string{before, failed, before} { // the second one needs the copy
			s.restore(0, dir, "--replace").lacks("--skip")
			s.totals("70")
		}
	})
}

func TestReplayedRecordThatWaitedAtTheSavepointCountsOnce(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		s.isBroken.Store(true)
		s.whileRunning(func() {
			s.w.Wait(5 * time.Second)
			s.w.Send("in", "ann=-30")
			s.w.Wait(500 * time.Millisecond)
		})
		if copied, failed := len(s.w.Read("shop-in-sorted-repartition")), len(s.w.Read("dead")); copied != 2 || failed != 0 {
			s.t.Fatalf("%d records are copied and %d have failed, want the refund to wait", copied, failed)
		}
		waiting := s.savepoint()
		s.totals("100")
		s.isBroken.Store(false)
		s.replay()
		s.totals("70")
		s.restore(0, waiting, "--replace").lacks("--skip")
		s.totals("70")
	})
}

func TestReplayedRecordCountsOnceAfterAReset(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		s.fail()
		s.replay()
		s.totals("70")
		s.ok("reset", "--execute")
		s.totals("70")
	})
}

func TestLetterWhoseRecordWasReadAgainIsHeld(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		s.fail()
		s.ok("reset", "--execute")
		s.totals("70")
		s.ok("dlq", "replay", "--execute", "--state", "before-reset").says("sent: 0.", "its record is read again")
	})
}

func TestRecordThatFailsAgainAfterAResetIsListedAgain(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		s.fail()
		s.replay()
		s.totals("70")
		binaryOf(s.w, "shop", nil).ok("reset", "--execute") // it does not know the dead letters
		s.isBroken.Store(true)
		s.totals("100")
		s.isBroken.Store(false)
		dlqHas(s.binary, "replayed", "waiting")
		s.replay()
		s.totals("70")
	})
}

func TestReplayedRecordCountsOnceInADualRun(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		s.fail()
		s.replay()
		s.totals("70")
		s.ok("dualrun", "start", "v2", "--from=earliest", "--execute")
		dlqRun(s.w, dlqBinary(s.w, dualrunName, s.declare))
		s.endsWith(dualrunName+"-out-trial-topic", "70")
	})
}

func TestLetterThatAnotherVersionHasReplayedIsHeld(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		s.fail()
		s.replay()
		s.ok("dualrun", "start", "v2", "--from=earliest", "--execute")
		s.isBroken.Store(true)
		next := dlqBinary(s.w, dualrunName, s.declare)
		dlqRun(s.w, next)
		next.ok("dlq", "list", "--topic", dualrunName+"-dead-trial-topic").says("version shop has replayed it")
	})
}

func TestReplayedRecordCountsOnceAcrossARollback(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		before := s.savepoint()
		s.fail()
		failed := s.savepoint()
		s.rollBack()
		s.w.Send("in", "ann=0")
		s.totals("100") // the second upgrade does not know who has read the refund
		s.replay()
		s.rollBack()
		s.totals("70")
		for _, dir := range []string{before, failed} {
			s.restore(0, dir, "--replace")
			s.totals("70")
		}
	})
}

func TestRestoreNamesACopyThatTasksCannotSkip(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		before := s.savepoint()
		s.fail()
		s.rollBack()
		s.replay()
		s.ok("savepoint", "restore", before, "--replace").says("--skip in/0@1")
	})
}

func TestCopyInACompactedTopicIsNeverSkipped(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"out": 1, "dead": 1}, func(w *apptest.World) {
		w.Create("in", 1, "cleanup.policy", "compact")
		var broken atomic.Value
		broken.Store("check")
		b := dlqBinary(w, "shop", ofStream(func(_ *topology.Builder, s textStream) {
			s.Filter(failsIn(&broken, "check")).To(tallyTopic("out"))
		}))
		w.Send("in", "k=bad")
		dlqRun(w, b)
		broken.Store("")
		b.ok("dlq", "replay", "--execute").says("sent: 1.")
		w.Send("in", "other=good")
		w.Compact()
		dlqRun(w, dlqBinary(w, "audit", ofStream(func(_ *topology.Builder, s textStream) { s.To(tallyTopic("out")) })))
		outHas(w, "bad good")
	})
}

// withBills has a running application that joins orders with prices. The value "bad" fails at
// first.
func withBills(t *testing.T, rekeys bool, body func(w *apptest.World, b binary, mend func())) {
	savepointWorld(t, map[string]int32{"in": 1, "prices": 1, "out": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		broken.Store("check")
		b := dlqBinary(w, "shop", func() *topology.Builder {
			b := topology.New()
			orders := b.Stream(tallyTopic("in").TimedByTimestamp()).Filter(failsIn(&broken, "check"))
			if rekeys {
				orders = orders.SelectKey(func(k, _ string) string { return k }).Repartition("moved")
			}
			orders.JoinTable(b.Table("prices", tallyTopic("prices").TimedByTimestamp(), store.FiniteKeys(9)),
				func(_, price string) string { return price }).To(tallyTopic("out"))
			return b
		})
		b.whileRunning(func() { body(w, b, func() { broken.Store("") }) })
	})
}

// sendSlowly sends each record long after the one before.
func sendSlowly(w *apptest.World, topic string, pairs ...string) {
	for _, pair := range pairs {
		w.Send(topic, pair)
		w.Wait(10 * time.Second)
	}
}

func TestDLQHoldsALetterOnlyIfItsOwnRowHasChanged(t *testing.T) {
	t.Parallel()
	withBills(t, false, func(w *apptest.World, b binary, mend func()) {
		sendSlowly(w, "prices", "tea=200", "rice=50")
		sendSlowly(w, "in", "tea=bad", "rice=bad")
		sendSlowly(w, "prices", "tea=300", "rice=50", "salt=1")
		mend()
		b.ok("dlq", "replay", "--execute").says("sent: 1.", `joins a row of "prices" that has changed`, "--state risky")
		outHas(w, "50")
		b.ok("dlq", "replay", "--execute", "--state", "risky").says("sent: 1.")
		outHas(w, "50 300")
	})
}

func TestDLQReplaysARecordWhoseRowHasCome(t *testing.T) {
	t.Parallel()
	withBills(t, false, func(w *apptest.World, b binary, _ func()) {
		sendSlowly(w, "in", "tea=1", "rice=1", "salt=1")
		sendSlowly(w, "prices", "tea=200", "rice=50", "rice=60")
		dlqHas(b, "kept", `risky; joins a row of "prices" that has changed since`, `dropped; still finds no row in "prices"`)
		b.ok("dlq", "replay", "--reason", "no_row", "--execute").says("sent: 1.")
		outHas(w, "200")
	})
}

func TestReplayedRecordCountsThoughItsOriginalWouldFailAgain(t *testing.T) {
	withRefunds(t, func(s *refunds) {
		before := s.savepoint()
		s.fail()
		s.replay()
		s.totals("70")
		s.needsReplay.Store(true)
		s.restore(0, before, "--replace")
		s.totals("70")
		s.ok("reset", "--execute")
		s.totals("70")
		dlqHas(s.binary, "replayed")
	})
}

func TestDLQHoldsALetterWhoseRowIsNotKnown(t *testing.T) {
	t.Parallel()
	withBills(t, true, func(w *apptest.World, b binary, mend func()) {
		sendSlowly(w, "prices", "tea=200")
		sendSlowly(w, "in", "tea=bad")
		dlqHas(b, "waiting")
		sendSlowly(w, "prices", "salt=1")
		mend()
		b.ok("dlq", "replay", "--execute").says("sent: 0.", "whose key is not known")
	})
}
