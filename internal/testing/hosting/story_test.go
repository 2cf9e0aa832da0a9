//go:build scenarios

package hosting

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The cells of the table in README.md.
const (
	works    = "works"
	noticed  = "notice"
	refused  = "refused"
	notTried = ""
)

// Without the request, kolk cannot raise the limit. It needs no higher one for records of today.
func TestStartDoesNotNeedToRaiseALimitOfTimestamps(t *testing.T) {
	onProfile(t, apptest.WarpStream, 1, func(w *rented) {
		w.DefaultTopicSetting("message.timestamp.after.max.ms", "3600000")
		w.declare = countEvents
		w.start(w.config()).Ready()
		w.send(1, 1)
		w.expect("start", "totals")
	})
}

// Each profile must have the results that its row in README.md names.
func TestHostedServices(t *testing.T) {
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range tier.Pick([]apptest.Profile{apptest.MSKServerless, apptest.EventHubs}, apptest.Profiles) {
		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			cells := []string{notTried, notTried, notTried, notTried, notTried}
			onProfile(t, p, 2, func(w *rented) { cells[0], cells[1] = w.story() })
			if cells[0] == works {
				onProfile(t, p, 1, func(w *rented) { cells[2] = w.tryWindow() })
				onProfile(t, p, 1, func(w *rented) { cells[3] = w.tryVersions(time.Hour, 0, notCreated) })
			}
			if cells[3] == works || cells[3] == noticed {
				onProfile(t, p, 1, func(w *rented) { cells[4] = w.tryVersions(time.Hour, oldInput, lagNotRaised) })
			}
			_, row, _ := strings.Cut(string(page), "\n| "+p.Name+" |")
			row, _, _ = strings.Cut(row, "\n")
			want := strings.Join(strings.Fields("| "+strings.Join(cells, " | ")+" |"), " ")
			if !strings.HasSuffix(row, want) {
				t.Errorf("the results are %s, and README.md has: %s", want, row)
			}
		})
	}
}

// The cap is two days. A changelog needs the history and a day, and for old input another day.
func TestLimitsOfAVersionedTableOnEventHubs(t *testing.T) {
	for _, test := range []struct {
		history, age time.Duration
		problem      string
		want         string
	}{
		{24 * time.Hour, 11 * time.Hour, "", works},
		{time.Minute, 13 * time.Hour, lagNotRaised, refused},
		{25 * time.Hour, 0, notCreated, refused},
	} {
		onProfile(t, apptest.EventHubs, 1, func(w *rented) {
			if got := w.tryVersions(test.history, test.age, test.problem); got != test.want {
				w.T.Errorf("history %v, age %v: got %q, want %q", test.history, test.age, got, test.want)
			}
		})
	}
}

// story returns its result, and whether the repartition topic was purged.
func (w *rented) story() (result, purge string) {
	const keys = 12
	hasAdded := false
	w.declare = func(b *topology.Builder) {
		events := b.Stream(textTopic("events")).Repartition("again")
		countInto("totals", events)
		events.GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(time.Minute)).Count("minutes")
		if hasAdded {
			countInto("added", events)
		}
	}
	count := func(step string, topics ...string) {
		w.T.Helper()
		w.send(keys, 1)
		w.expect(step, append(topics, "totals")...)
	}

	for range 3 {
		w.send(keys, 60_000) // more than one request may have
	}
	c := w.config()
	first := w.start(c)
	if err := first.Started(); err != nil {
		return w.refusal(err, notCreated), notTried
	}
	count("start")

	w.send(keys, 1)
	first.Cable.Unplug()
	_ = first.Stop() // it cannot commit
	first = w.start(c).Ready()
	count("kill")

	w.OK(first.Stop())
	first = w.start(w.config()).Ready()
	count("restore")

	second := w.start(w.config()).Ready()
	if !w.Until(time.Minute, func() bool { return len(second.App.Health().Tasks) == 2 }) {
		w.T.Fatalf("the second instance has not got two of four tasks: %+v", second.App.Health())
	}
	count("scale out")

	w.run("pause --execute")
	before := maps.Clone(w.sent)
	w.send(keys, 1)
	w.Wait(5 * time.Second)
	w.Same("during the pause", w.Counts("totals"), before)
	w.run("resume --execute")
	w.expect("resume", "totals")

	w.OK(errors.Join(first.Stop(), second.Stop()))
	hasAdded = true
	first = w.start(w.config()).Ready()
	w.run("backfill added --no-save --execute")
	count("backfill", "added")

	dir := w.T.TempDir()
	w.run("savepoint create --execute", dir)
	count("after the savepoint", "added")
	w.OK(first.Stop())
	w.run("savepoint restore --replace --execute", dir)
	w.start(w.config()).Ready()
	count("savepoint", "added")

	w.Wait(time.Minute)
	if w.Fake.PartitionInfo("app-again-repartition", 0).LogStartOffset == 0 {
		return works, "no"
	}
	return works, "yes"
}

// notCreated is the problem of a topic with a forbidden setting. The profiles do not say which it is.
const notCreated = "cannot be created: INVALID_CONFIG"

// refusal checks that an error is about a changelog, and has a problem, apart from its remedy.
func (w *rented) refusal(err error, problem string) string {
	w.T.Helper()
	e, ok := errors.AsType[*kolk.TopicError](err)
	if !ok || !strings.HasSuffix(e.Topic, "-changelog") {
		w.T.Fatalf("got no TopicError of a changelog, but %v", err)
	}
	commandtest.Words(w.T, e.Problem).Says(problem)
	return refused
}

const (
	oldInput     = 13 * time.Hour // from 12 hours on, kolk raises the limit of a changelog
	lagNotRaised = "min.compaction.lag.ms cannot be set to"
)

func (w *rented) tryWindow() string {
	var minutes store.WindowHandle[string, int64]
	w.declare = func(b *topology.Builder) {
		events := b.Stream(textTopic("dated"))
		minutes = events.GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(time.Minute)).Count("minutes").Store()
		countInto("totals", events)
	}
	return w.tryRecords(oldInput, "retention.ms cannot be set to -1", func(app *kolk.App, first time.Time) {
		var counts []int64
		for entry, err := range app.Store(minutes).Fetch(w.T.Context(), "k", first, first) {
			w.OK(err)
			counts = append(counts, entry.Value)
		}
		if !slices.Equal(counts, []int64{2}) {
			w.T.Errorf("the restored window has %v, want 2", counts)
		}
	})
}

func (w *rented) tryVersions(history, age time.Duration, problem string) string {
	var versions store.VersionedHandle[string, string]
	w.declare = func(b *topology.Builder) {
		rows := b.VersionedTable("rows", textTopic("dated"), few, history)
		versions = rows.Store()
		countInto("totals", rows.Stream())
	}
	return w.tryRecords(age, problem, func(app *kolk.App, first time.Time) {
		version, _, err := app.Store(versions).AsOf(w.T.Context(), "k", first)
		if err != nil || version.Value != "first" {
			w.T.Errorf("the restored older version is %q, want first; error: %v", version.Value, err)
		}
	})
}

// tryRecords sends two records of one key and minute, of about some age. Either Run ends with the
// problem, or they are counted, and check gets an instance that has started on an empty disk.
func (w *rented) tryRecords(age time.Duration, problem string, check func(app *kolk.App, first time.Time)) string {
	w.Create("dated", 1, "message.timestamp.type", "CreateTime", "retention.ms", "-1")
	first, values := time.Now().Add(-age-time.Minute).Truncate(time.Minute), []string{"first", "second"}
	w.SendN(len(values), func(i int) *kgo.Record {
		w.sent["k"]++
		return &kgo.Record{Topic: "dated", Key: []byte("k"), Value: []byte(values[i]),
			Timestamp: first.Add(time.Duration(i) * time.Second)}
	})
	instance := w.start(w.config())
	for range 60 {
		w.Wait(5 * time.Second)
		if instance.App.Health().State == kolk.Failed {
			return w.refusal(instance.Stop(), problem)
		}
		if len(w.Counts("totals")) > 0 {
			break
		}
	}
	w.expect("records of the age "+age.String(), "totals")
	w.OK(instance.Stop())
	instance = w.start(w.config()).Ready()
	check(instance.App, first)

	health := instance.App.Health()
	if health.Degraded() {
		w.T.Errorf("a right program has warnings: %v", health.Notices)
	}
	for _, n := range health.AllNotices {
		if n.Kind == "lost-versions" {
			w.run("status").Says("min.compaction.lag.ms") // and exits with 0
			return noticed
		}
	}
	return works
}
