//go:build scenarios

package deploys

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type stream = topology.Stream[string, string]

// tapes is a build that joins the values of each key, also in windows. Its results show any record
// that is lost, repeated or out of order.
type tapes struct {
	builder    func() *topology.Builder // topology.New if it is nil
	inLogOrder bool
	grouping   []topology.GroupOption
	before     func(stream) stream // may be nil
}

var (
	sorts     = tapes{}
	unordered = tapes{builder: topology.NewUnordered}
	optOuts   = map[string]tapes{
		"NewUnordered": unordered,
		"no delay":     {builder: func() *topology.Builder { return topology.NewStrict(0) }},
		"InLogOrder":   {inLogOrder: true},
		"AnyOrder":     {grouping: []topology.GroupOption{topology.AnyOrder()}},
	}
)

func (x tapes) behind(before func(stream) stream) tapes {
	x.before = before
	return x
}

func repartition(s stream) stream { return s.Repartition("moved") }

func (x tapes) declare() *topology.Builder {
	b, in := topology.New(), topic("in").TimedByTimestamp()
	if x.builder != nil {
		b = x.builder()
	}
	if x.inLogOrder {
		in = in.InLogOrder()
	}
	s := b.Stream(in)
	if x.before != nil {
		s = x.before(s)
	}
	join := func(tape, v string) string { return tape + v }
	g := s.GroupByKey(x.grouping...)
	g.Reduce("tapes", few, join).To(topic("out"))
	g.Windowed(window.Tumbling(24*time.Hour).Grace(time.Minute)).Reduce("days", join).Stream().
		ByKey(func(_ window.Key[string], tape string) string { return tape }).To(topic("other"))
	return b
}

// tapeWorld has an instance that keeps its disk, and the events that were sent.
type tapeWorld struct {
	*world
	dir    string
	log    *logtest.Buffer // of the latest instance
	events []*kgo.Record
}

func withTapes(t *testing.T, name string, body func(w *tapeWorld)) {
	inWorld(t, name, func(w *world) { body(&tapeWorld{world: w, dir: w.T.TempDir()}) })
}

func (w *tapeWorld) launch(b *topology.Builder, dir string, allowsMoved bool) *apptest.Instance {
	c := w.Config("app")
	w.log = new(logtest.Buffer)
	c.StateDir, c.AllowMovedOffsets = dir, allowsMoved
	c.Logger = slog.New(slog.NewTextHandler(w.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	return w.Start(b, c)
}

var restoredRecords = regexp.MustCompile(`.*(restored=[1-9]|it is read from).*`)

// switchTo replaces the instance. The new one must find all its state on the disk, and complete.
func (w *tapeWorld) switchTo(x tapes) {
	w.T.Helper()
	w.stop()
	w.running = w.launch(x.declare(), w.dir, false).Ready()
	w.Wait(time.Second)
	w.expectWholeState()
}

func (w *tapeWorld) expectWholeState() {
	w.T.Helper()
	if log := w.log.String(); !strings.Contains(log, "restored=0") || restoredRecords.MatchString(log) {
		w.T.Errorf("the tasks have not opened on their local stores: %s", restoredRecords.FindString(log))
	}
	health := w.running.App.Health()
	if len(health.Notices) > 0 || strings.Contains(w.log.String(), "lacks") {
		w.T.Errorf("notices: %+v", w.notices())
	}
	for _, task := range health.Tasks {
		for _, s := range task.Stores {
			if !s.Since.IsZero() {
				w.T.Errorf("store %s is said to lack the records before %v", s.Name, s.Since)
			}
		}
	}
}

// event sends each key an event that has occurred some time ago.
func (w *tapeWorld) event(ago time.Duration) {
	var records []*kgo.Record
	for _, key := range strings.Split("abcdefgh", "") {
		records = append(records, &kgo.Record{Topic: "in", Key: []byte(key), Value: fmt.Append(nil, len(w.events), " "),
			Timestamp: time.Now().Add(-ago)})
	}
	w.SendAtOnce(records...)
	w.events = append(w.events, records...)
}

// leaveWaiting leaves records in a sorted topic: some wait, and one after them in the log is done.
func (w *tapeWorld) leaveWaiting() {
	w.Wait(3 * time.Second)
	w.event(0)
	w.event(1500 * time.Millisecond)
	w.Wait(300 * time.Millisecond)
	w.event(-500 * time.Millisecond)
	w.Wait(700 * time.Millisecond)
}

// expectTapes waits, and compares the results with the events in the order of their times.
func (w *tapeWorld) expectTapes() {
	w.T.Helper()
	w.Wait(5 * time.Second)
	want := make(map[string]string)
	byTime := func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) }
	for _, r := range slices.SortedStableFunc(slices.Values(w.events), byTime) {
		want[string(r.Key)] += string(r.Value)
	}
	for _, output := range []string{"out", "other"} {
		got := make(map[string]string)
		for _, r := range w.Read(output) {
			got[string(r.Key)] = string(r.Value)
		}
		if !maps.Equal(got, want) {
			w.T.Errorf("%s has %q, want %q", output, got, want)
		}
	}
}

// offsets returns the committed offsets of a topic, or of all if it is empty.
func (w *tapeWorld) offsets(topic string) (all []meta.Committed) {
	committed, err := w.Admin.FetchOffsets(w.T.Context(), "app")
	w.OK(err)
	committed.Each(func(o kadm.OffsetResponse) {
		m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(o.Metadata))
		w.OK(err)
		if o.Topic == cmp.Or(topic, o.Topic) {
			all = append(all, meta.Committed{Next: o.At, Known: true, Meta: m})
		}
	})
	return all
}

func (w *tapeWorld) refusesLatestRelease() bool {
	return slices.ContainsFunc(w.offsets(""), func(c meta.Committed) bool { return c.Meta.Sorting.Waits })
}

func TestSortingComesAndGoesWithTheLocalStores(t *testing.T) {
	for name, optOut := range optOuts {
		for way, before := range map[string]func(stream) stream{"sorting topic": nil, "repartition topic": repartition} {
			withTapes(t, name+", "+way, func(w *tapeWorld) {
				for range 2 {
					w.switchTo(optOut.behind(before))
					w.event(0)
					w.expectTapes()
					w.switchTo(sorts.behind(before))
					w.leaveWaiting()
					w.expectTapes()
				}
			})
		}
	}
}

// No offset of the input has ever listed the stores, and its last commit says that records wait.
func TestApplicationThatHasAlwaysSortedDropsItsDrainedTopic(t *testing.T) {
	withTapes(t, "stopped at once", func(w *tapeWorld) {
		w.switchTo(sorts)
		w.leaveWaiting()
		for len(w.Read("out")) < len(w.events) {
			w.Wait(20 * time.Millisecond)
		}
		w.stop()
		if !w.refusesLatestRelease() {
			w.T.Fatal("the writer has seen that the topic is drained")
		}
		w.switchTo(optOuts["InLogOrder"])
		if w.refusesLatestRelease() {
			w.T.Error("the offsets still say that records wait")
		}
		w.event(0)
		w.expectTapes()
	})
}

func TestBuildWithoutASortingTopicIsRefusedWhileRecordsWait(t *testing.T) {
	const want = "kolk: state does not fit the topology: topic app-in-sorted-repartition: records wait there to be " +
		"sorted, and this build would not read them; stop the producers of the input, and run the previous build " +
		"until `plan` accepts this one; see docs/operations.md#sorting-topics"
	for name, next := range map[string]tapes{"opt-out": unordered, "Repartition": sorts.behind(repartition)} {
		withTapes(t, name, func(w *tapeWorld) {
			w.switchTo(unordered)
			w.event(0)
			w.Wait(time.Second)
			w.switchTo(sorts)
			w.leaveWaiting()
			w.stop()
			for _, allowsMoved := range []bool{false, true} {
				err := w.launch(next.declare(), w.dir, allowsMoved).Failed()
				if !errors.Is(err, kolk.ErrIncompatible) || err.Error() != want {
					w.T.Errorf("the start ends with: %v", err)
				}
			}
			w.switchTo(sorts)
			w.expectTapes()
			w.stop()
			w.running = w.launch(next.declare(), w.dir, false).Ready()
			w.event(0)
			w.expectTapes()
		})
	}
}

// The repartition topic stays, and its reader obeys the cursor.
func TestRepartitionTopicStopsSortingWhileRecordsWait(t *testing.T) {
	withTapes(t, "InLogOrder", func(w *tapeWorld) {
		w.switchTo(sorts.behind(repartition))
		w.leaveWaiting()
		w.switchTo(optOuts["InLogOrder"].behind(repartition))
		w.expectTapes()
	})
	// So does the topic of a count, which 0.7.0 has sorted.
	withTapes(t, "AnyOrder", func(w *tapeWorld) {
		w.switchTo(sorts.behind(repartition))
		w.leaveWaiting()
		w.switchTo(optOuts["AnyOrder"].behind(repartition))
		w.Wait(5 * time.Second)
		if n := len(w.Read("out")); n != len(w.events) || w.refusesLatestRelease() {
			w.T.Errorf("%d events have %d results, and the offsets are %+v", len(w.events), n, w.offsets(""))
		}
	})
}

func TestOffsetsRefuseTheLatestReleaseOnlyWhileRecordsWait(t *testing.T) {
	for way, before := range map[string]func(stream) stream{"sorting topic": nil, "repartition topic": repartition} {
		withTapes(t, way, func(w *tapeWorld) {
			w.switchTo(unordered.behind(before))
			w.event(0)
			w.Wait(time.Second)
			w.switchTo(sorts.behind(before))
			for range 2 {
				w.leaveWaiting()
				if !w.refusesLatestRelease() {
					w.T.Error("the offsets do not say that records wait")
				}
				w.switchTo(sorts.behind(before))
				w.expectTapes()
				if w.refusesLatestRelease() {
					w.T.Error("the offsets still say that records wait")
				}
				for _, c := range w.offsets("in") {
					if slices.ContainsFunc(c.Meta.Parts, func(p meta.Part) bool { return c.Behind(&p) }) {
						w.T.Errorf("a store seems to be left behind: %+v", c)
					}
				}
			}
		})
	}
}

func TestBuildThatSortsWarmsUpBeforeTheSwitch(t *testing.T) {
	withTapes(t, "empty disk", func(w *tapeWorld) {
		w.switchTo(unordered)
		w.event(0)
		next := w.launch(sorts.declare(), w.T.TempDir(), false)
		for range 20 {
			w.Wait(time.Second)
			w.event(0)
		}
		w.Wait(10 * time.Second)
		w.stop()
		w.running = next.Ready()
		w.Wait(10 * time.Second)
		w.expectWholeState()
		w.leaveWaiting()
		w.expectTapes()
	})
}

func (w *tapeWorld) growInput(partitions int) {
	grown, err := w.Admin.UpdatePartitions(w.T.Context(), partitions, "in")
	w.OK(cmp.Or(err, grown.Error()))
}

func TestRepartitionTakesOverTheSortingTopicOfAGrownInput(t *testing.T) {
	const want = `topic in: it has grown from 2 to 3 partitions, but the state downstream has 2; add ` +
		`Repartition("in-sorted", topology.Partitions(2)) with this name after the source, and deploy`
	withTapes(t, "with waiting records", func(w *tapeWorld) {
		w.switchTo(sorts)
		w.leaveWaiting()
		w.stop()
		w.growInput(3)
		w.expectText(w.launch(sorts.declare(), w.dir, false).Failed(), want, true)
		w.switchTo(sorts.behind(func(s stream) stream { return s.Repartition("in-sorted", topology.Partitions(2)) }))
		w.expectTapes()
		w.Client.ForceMetadataRefresh()
		w.Wait(10 * time.Minute) // for the producer to see the new partition
		w.leaveWaiting()
		w.expectTapes()
		if !slices.ContainsFunc(w.events, func(r *kgo.Record) bool { return r.Partition == 2 }) {
			w.T.Error("the new partition has no record")
		}
	})
	withTapes(t, "while it runs", func(w *tapeWorld) {
		w.switchTo(sorts)
		w.leaveWaiting()
		w.growInput(3)
		w.expectText(w.running.Failed(), want, true)
	})
	withTapes(t, "joined with a table without a changelog", func(w *tapeWorld) {
		joined := func(before func(stream) stream) *topology.Builder {
			b := topology.New()
			rows := b.Table("rows", topic("other").TimedByTimestamp(), few, topology.SourceIsChangelog())
			before(b.Stream(topic("in").TimedByTimestamp())).
				JoinTable(rows, func(v, _ string) string { return v }).To(topic("out"))
			return b
		}
		compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
		_, err := w.Admin.AlterTopicConfigs(w.T.Context(), compact, "other")
		w.OK(err)
		direct := func(s stream) stream { return s }
		w.running = w.launch(joined(direct), w.dir, false).Ready()
		w.send("other", "a=row", "b=row", "c=row", "d=row", "e=row", "f=row", "g=row", "h=row")
		w.leaveWaiting()
		w.stop()
		w.growInput(3)
		w.expectText(w.launch(joined(direct), w.dir, false).Failed(), want, true)
		takenOver := func(s stream) stream { return s.Repartition("in-sorted", topology.Partitions(2)) }
		w.running = w.launch(joined(takenOver), w.dir, false).Ready()
		w.Wait(10 * time.Second)
		if got := len(w.Read("out")); got != len(w.events) {
			w.T.Errorf("there are %d results for %d events", got, len(w.events))
		}
	})
}

type forward struct{}

func (forward) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Forward(r)
	return nil
}

func TestSortingTopicGrowsWithItsInput(t *testing.T) {
	build := sorts.behind(func(s stream) stream {
		return s.Process("forward", func() forward { return forward{} }).Stream.Repartition("moved")
	})
	withTapes(t, "no state in its tasks", func(w *tapeWorld) {
		w.switchTo(unordered.behind(build.before))
		w.event(0)
		w.Wait(time.Second)
		w.switchTo(build)
		w.leaveWaiting()
		w.stop()
		w.growInput(5)
		w.switchTo(build)
		w.Wait(10 * time.Minute) // for the producer to see the new partitions
		w.leaveWaiting()
		w.expectTapes()
		if n := len(w.offsets("app-in-sorted-repartition")); n != 5 {
			w.T.Errorf("the sorting topic has %d offsets, want 5", n)
		}
	})
}
