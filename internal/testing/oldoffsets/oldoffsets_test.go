//go:build scenarios

package oldoffsets_test

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/oldoffsets"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// job concatenates the values of each key, so the result shows a record that counts twice.
type job struct {
	input                                string
	repartitions, isOrdered, isStateless bool
	counts                               bool // in a second store
}

func (j job) builder() *topology.Builder {
	b := topology.NewUnordered()
	if j.isOrdered {
		b = topology.NewStrict(0)
	}
	s := b.Stream(topology.NewTopic(cmp.Or(j.input, "in"), serde.String(), serde.String()))
	out := topology.NewTopic("out", serde.String(), serde.String())
	if j.repartitions {
		s = s.Repartition("again")
	}
	if j.counts {
		s.GroupByKey().Count("counts", store.FiniteKeys(9))
	}
	if j.isStateless {
		s.To(out)
	} else {
		s.GroupByKey().Reduce("texts", store.FiniteKeys(9), func(a, b string) string { return a + b }).To(out)
	}
	return b
}

type world struct {
	*apptest.World
	job    job
	config kolk.Config
	app    *apptest.Instance
}

func run(t *testing.T, j job, body func(*world)) {
	apptest.Run(t, map[string]int32{"in": 1, "other": 1, "out": 1}, func(w *apptest.World) {
		config := w.Config("app")
		if j.isOrdered { // the times of Send are decades past the virtual clock
			config.MaxAhead = 30 * 365 * 24 * time.Hour
		}
		body(&world{World: w, job: j, config: config})
	})
}

func (w *world) start() { w.app = w.Start(w.job.builder(), w.config) }

// add sends a value, and returns the offsets that follow.
func (w *world) add(value string) []kadm.OffsetResponse {
	w.Send(cmp.Or(w.job.input, "in"), "k="+value)
	w.Wait(15 * time.Second)
	all, err := w.Admin.FetchOffsets(w.T.Context(), "app")
	w.OK(err)
	return all.Sorted()
}

// past runs the application for the values a and b, and returns the offsets after each.
func (w *world) past() (old, right []kadm.OffsetResponse) {
	w.start()
	old, right = w.add("a"), w.add("b")
	w.OK(w.app.Stop())
	return old, right
}

func (w *world) commit(offsets []kadm.OffsetResponse) {
	w.OK(oldoffsets.Commit(w.T.Context(), "app", offsets, kgo.SeedBrokers(w.Fake.ListenAddrs()...),
		kgo.Dialer(w.Net.DialContext)))
}

const waits = "old offsets"

// expect checks all results so far, and a part of the notices.
func (w *world) expect(results, notice string) {
	w.T.Helper()
	w.Wait(15 * time.Second)
	var got []string
	for _, r := range w.Read("out") {
		got = append(got, string(r.Value))
	}
	h := w.app.App.Health()
	notices := fmt.Sprint(h.Notices)
	isSaid := strings.Contains(notices, notice) && strings.Contains(notices, waits) == (notice == waits)
	if strings.Join(got, " ") != results || !isSaid {
		w.T.Fatalf("results %q with notices %s, want %q with %q; %s", got, notices, results, notice, h.Reason)
	}
}

func (w *world) command(code int, line string, args ...string) commandtest.Printed {
	w.T.Helper()
	config := w.Config("app")
	config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
	e := &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.job.builder().Build() }}}
	return commandtest.Words(w.T, commandtest.Run(w.T, e, code, line, args...))
}

func TestStartWaitsForTheRightOffsets(t *testing.T) {
	for name, j := range map[string]job{"same disk": {}, "empty disk": {}, "repartitioned": {repartitions: true},
		"ordered": {repartitions: true, isOrdered: true}} {
		t.Run(name, func(t *testing.T) {
			run(t, j, func(w *world) {
				old, right := w.past()
				w.commit(old)
				if name == "empty disk" {
					w.config = w.Config("app")
				}
				w.start()
				w.add("c")
				w.expect("a ab", waits)
				w.commit(right)
				w.expect("a ab abc", "")
			})
		})
	}
}

func TestTakeoverWaitsForTheRightOffsets(t *testing.T) {
	for _, answer := range []string{"old", "none"} {
		t.Run(answer, func(t *testing.T) {
			run(t, job{}, func(w *world) {
				first := w.Start(w.job.builder(), w.Config("app")).Ready()
				w.start()
				old, right := w.add("a"), w.add("b")
				if answer == "none" {
					old[0].At, old[0].Metadata = -1, ""
				}
				first.Cable.Unplug()
				w.commit(old)
				w.add("c")
				w.expect("a ab", waits)
				w.commit(right)
				w.expect("a ab abc", "")
			})
		})
	}
}

func TestUpstreamKeepsWaitingWithoutTheEndsOfChangelogs(t *testing.T) {
	run(t, job{repartitions: true}, func(w *world) {
		old, right := w.past()
		w.commit(old)
		w.start()
		w.expect("a ab", waits)
		until := time.Now().Add(10 * time.Second)
		w.Fake.ControlKey(int16(kmsg.ListOffsets), func(q kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			return q.ResponseKind(), nil, time.Now().Before(until)
		})
		w.Wait(30 * time.Second)
		w.commit(right)
		w.add("c")
		w.expect("a ab abc", "")
	})
}

// failCommit lets the next transaction commit. But its producer gets an error, and then old offsets.
func (w *world) failCommit(old []kadm.OffsetResponse) {
	var hasFailed atomic.Bool
	w.Fake.ControlKey(int16(kmsg.EndTxn), func(q kmsg.Request) (kmsg.Response, error, bool) {
		if hasFailed.Swap(true) {
			return nil, nil, false
		}
		w.Fake.DropControl()
		again := *q.(*kmsg.EndTxnRequest)
		w.Fake.SleepControl(func() {
			_, err := again.RequestWith(w.T.Context(), w.Client)
			w.OK(err)
			w.commit(old)
		})
		resp := q.ResponseKind().(*kmsg.EndTxnResponse)
		resp.ErrorCode = kerr.InvalidProducerEpoch.Code
		return resp, nil, true
	})
}

func TestOldOffsetsDoNotMakeACommitAnAbort(t *testing.T) {
	run(t, job{}, func(w *world) {
		w.start()
		w.failCommit(w.add("a"))
		w.add("b")
		w.add("c")
		w.expect("a ab abc", "")
	})
	run(t, job{isStateless: true}, func(w *world) {
		w.start()
		old := w.add("a")
		w.add("b")
		w.failCommit(old)
		w.add("c")
		w.expect("a b c", waits)
	})
}

func TestCommandsRefuseOldOffsets(t *testing.T) {
	run(t, job{}, func(w *world) {
		w.start()
		old, right := w.add("a"), w.add("b")
		w.OK(w.app.Stop())
		lines := []string{"savepoint create --execute " + filepath.Join(w.T.TempDir(), "saved"), "reconcile",
			"backfill --execute --no-save texts"}
		w.commit(old)
		for _, line := range lines {
			w.command(verbs.Failed, line).Says(waits)
		}
		w.commit(right)
		for _, line := range lines {
			w.command(0, line)
		}
	})
}

func TestRecoveryFromLostCommits(t *testing.T) {
	run(t, job{}, func(w *world) {
		old, _ := w.past()
		w.commit(old)
		for _, allows := range []bool{true, false} {
			w.config.AllowMovedOffsets = allows
			w.start()
			w.expect("a ab abb", "AllowMovedOffsets accepted")
			w.OK(w.app.Stop())
		}
	})
	run(t, job{}, func(w *world) {
		old, _ := w.past()
		dir := filepath.Join(w.T.TempDir(), "saved")
		w.command(0, "savepoint create --execute", dir)
		w.commit(old)
		w.command(0, "reset --execute")
		w.command(0, "savepoint restore --execute", dir)
		w.start()
		w.add("c")
		w.expect("a ab abc", "")
	})
}

func TestCrashUnderAtLeastOnceIsNoAlarm(t *testing.T) {
	run(t, job{}, func(w *world) {
		_, before := w.past()
		w.config.Guarantee = kolk.AtLeastOnce
		w.start()
		w.add("c")
		w.OK(w.app.Stop())
		w.commit(before) // as if it had died between its changes and its first offsets
		w.config.Guarantee = kolk.ExactlyOnce
		w.start()
		w.expect("a ab abc abcc", "")
	})
}

func TestStoreThatChangesItsInputsIsNoAlarm(t *testing.T) {
	for _, other := range []job{{repartitions: true}, {input: "other"}} {
		run(t, job{}, func(w *world) {
			var offsets [][]kadm.OffsetResponse
			for i, j := range []job{{}, other, {}, other, other} {
				w.job = j
				w.config.AllowMovedOffsets = other.repartitions && (i == 2 || i == 3) // a rollback leaves a gap
				w.start()
				offsets = append(offsets, w.add(fmt.Sprint(i)))
				w.OK(w.app.Stop())
			}
			w.commit(offsets[3]) // the store is still protected
			w.start()
			w.expect("0 01 012 0123 01234", waits)
		})
	}
}

func TestAllowMovedOffsetsAcceptsNoLossAfterTheStart(t *testing.T) {
	run(t, job{}, func(w *world) {
		first := w.Start(w.job.builder(), w.Config("app")).Ready()
		w.config.AllowMovedOffsets = true
		w.start()
		old, right := w.add("a"), w.add("b")
		first.Cable.Unplug()
		w.commit(old)
		w.add("c")
		w.expect("a ab", waits)
		w.commit(right)
		w.expect("a ab abc", "")
	})
	run(t, job{isStateless: true}, func(w *world) {
		w.config.AllowMovedOffsets = true
		w.start()
		old := w.add("a")
		w.add("b")
		w.failCommit(old)
		w.add("c")
		w.expect("a b c", waits)
	})
}
