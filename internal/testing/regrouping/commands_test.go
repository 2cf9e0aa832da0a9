//go:build scenarios

package regrouping_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

const (
	contributions = "app-open-contributions-changelog"
	local         = " --execute --instance localhost:1 "
)

// helpDesk counts the open tickets of each kind. Its first build counts spam too.
type helpDesk struct {
	*apptest.World
	skipsSpam  bool
	isSorted   bool
	hasOwners  bool // a second table
	needsOwner bool // only tickets with one count
	allowsMove bool
	partitions int32
	running    *apptest.Instance
}

func atEmptyHelpDesk(t *testing.T, body func(w *helpDesk)) {
	apptest.Run(t, map[string]int32{"tickets": 2, "owners": 2, "sums": 1}, func(world *apptest.World) {
		body(&helpDesk{World: world, partitions: 2})
	})
}

// atHelpDesk calls body after a deploy that has added the filter, with six tickets of each kind.
func atHelpDesk(t *testing.T, body func(w *helpDesk)) {
	atEmptyHelpDesk(t, func(w *helpDesk) {
		w.start()
		w.setAll("spam", "spam")
		w.setAll("bug", "bug")
		w.stop()
		w.skipsSpam = true
		w.start()
		w.expect(6, 6)
		body(w)
	})
}

func (w *helpDesk) builder() *topology.Builder {
	b, skipsSpam := topology.NewStrict(0), w.skipsSpam
	tickets := topology.NewTopic("tickets", serde.String(), serde.String())
	if w.isSorted {
		b, tickets = topology.NewStrict(time.Second), tickets.TimedByTimestamp()
	}
	rows := b.Stream(tickets).ToTable("tickets", many)
	if w.hasOwners {
		owners := b.Stream(topology.NewTopic("owners", serde.String(), serde.String())).GroupByKey().Count("owners", many)
		if w.needsOwner {
			rows = rows.Join(owners, func(kind string, _ int64) string { return kind })
		}
	}
	rows.Filter(func(_, kind string) bool { return kind == "bug" || kind == "spam" && !skipsSpam }).
		GroupBy(func(id, kind string) (string, string) { return kind, "text of " + id }).Count("open", many).To(sums)
	return b
}

func (w *helpDesk) config() kolk.Config {
	c := w.Config("app")
	c.Standbys, c.HTTP.WriteToken, c.AllowMovedOffsets = 1, "writes", w.allowsMove
	return c
}

// start starts an instance with an empty disk.
func (w *helpDesk) start() {
	w.running = w.Start(w.builder(), w.config()).Ready()
	w.Wait(2 * time.Second)
}

func (w *helpDesk) stop() { w.OK(w.running.Stop()) }

// setAll sets six tickets whose ids begin with a prefix.
func (w *helpDesk) setAll(prefix, kind string) { w.setIn("tickets", prefix, kind) }

func (w *helpDesk) setIn(topic, prefix, value string) {
	w.SendN(6, func(i int) *kgo.Record {
		id := fmt.Append(nil, prefix, i)
		return &kgo.Record{Topic: topic, Partition: graph.Partition(id, w.partitions), Key: id, Value: []byte(value)}
	})
	w.Wait(5 * time.Second)
}

func (w *helpDesk) expect(spam, bugs int64) {
	w.T.Helper()
	w.Wait(10 * time.Second)
	w.Same("open tickets", withoutZeros(w.Counts("sums")), withoutZeros(map[string]int64{"spam": spam, "bug": bugs}))
}

// closeAll expects that no ticket counts any more, and that none has an entry.
func (w *helpDesk) closeAll() {
	w.T.Helper()
	w.setAll("spam", "closed")
	w.setAll("bug", "closed")
	w.expect(0, 0)
	if left := w.entries(); len(left) > 0 {
		w.T.Errorf("closed tickets have entries: %q", left)
	}
}

func (w *helpDesk) entries() map[string]string {
	last := make(map[string]string)
	for _, r := range w.Read(contributions) {
		last[string(r.Key)] = string(r.Value)
		if r.Value == nil {
			delete(last, string(r.Key))
		}
	}
	return last
}

// RoundTrip passes the requests of commands to the instance.
func (w *helpDesk) RoundTrip(r *http.Request) (*http.Response, error) {
	page := httptest.NewRecorder()
	apptest.Local(w.running.App.Handler()).ServeHTTP(page, r)
	return page.Result(), nil
}

func (w *helpDesk) command(code int, line string, args ...string) string {
	w.T.Helper()
	c := w.config()
	c.HTTP.Transport, c.Kafka = w, []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
	e := &verbs.Env{Service: verbs.Service{Config: c, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder().Build() }}}
	return commandtest.Run(w.T, e, code, line, args...)
}

func (w *helpDesk) saveAndStop() (dir string) {
	dir = w.T.TempDir()
	w.command(0, "savepoint create --execute", dir)
	w.stop()
	return dir
}

func TestStandbyTakesOverTheContributions(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		first := w.running
		w.start()
		w.Wait(30 * time.Second)
		w.OK(first.Stop())
		w.closeAll()
	})
}

// A release without the store reads the input directly, and leaves the offsets of the sorting topic
// as they are.
func TestStoreIsFilledAgainAfterAnotherInputHasFedTheTable(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		deploy := func(isSorted bool) {
			w.stop()
			w.isSorted = isSorted
			w.start()
		}
		w.setAll("spam", "closed")
		deploy(true)
		w.setAll("bug", "closed")
		w.expect(0, 0)
		if len(w.Read("app-tickets-sorted-repartition")) == 0 {
			w.T.Fatal("the tickets were not sorted")
		}
		deploy(false)
		w.setAll("bug", "bug")
		w.expect(0, 6)
		w.OK(w.running.Stop())
		for id := range w.entries() { // that release would not have written them
			w.SendAtOnce(&kgo.Record{Topic: contributions, Partition: graph.Partition([]byte(id), 2), Key: []byte(id)})
		}
		w.isSorted = true
		w.start()
		w.closeAll()
	})
}

func TestContributionsSurviveARestartOfAnInputThatIsSortedNow(t *testing.T) {
	atEmptyHelpDesk(t, func(w *helpDesk) {
		w.start()
		w.setAll("spam", "spam")
		w.stop()
		w.isSorted = true
		w.start()
		w.setAll("bug", "bug")
		w.expect(6, 6)
		w.stop()
		w.skipsSpam = true
		w.start()
		w.expect(6, 6)
		w.closeAll()
	})
}

func TestBackfilledRowsAreSubtractedAsTheyWereRecomputed(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		w.command(verbs.Negative, "reconcile --store open")
		w.command(0, "backfill --execute --no-save open")
		w.expect(0, 6)
		w.command(0, "reconcile --store open")
		w.closeAll()
	})
}

func TestRowsOfABackfillOfAllStateGetNewContributions(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		printed := w.command(0, "backfill --all --execute --no-save --save", w.T.TempDir())
		w.stop()
		w.command(0, regexp.MustCompile(`savepoint restore \S+ --replace --execute`).FindString(printed))
		w.start()
		w.expect(0, 6)
		w.closeAll()
	})
}

func TestCorrectedRowsLeaveTheirGroups(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		w.command(0, "state set"+local+"tickets spam0 bug")
		w.command(0, "state erase"+local+"tickets spam1")
		w.command(0, "state erase"+local+"--all-stores spam2")
		w.command(0, "state erase"+local+"--all-stores bug0")
		w.expect(3, 6)
		for _, id := range []string{"spam1", "spam2", "bug0"} {
			if left := fmt.Sprint(w.entries()); strings.Contains(left, id) {
				w.T.Errorf("%s is still in %q", id, left)
			}
		}
		w.closeAll()
	})
}

func TestContributionsMoveWithTheirRows(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		dir := w.saveAndStop()
		w.partitions = 4
		_, err := w.Admin.UpdatePartitions(w.T.Context(), int(w.partitions), "tickets")
		w.OK(err)
		w.command(0, "savepoint restore --execute --replace", dir)
		w.start()
		w.closeAll()
	})
}

func TestRowsFromAFileGetNewContributions(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		w.command(0, "backfill --execute --no-save open")
		w.expect(0, 6)
		dir, file := w.saveAndStop(), filepath.Join(w.T.TempDir(), "tickets")
		var rows []byte
		for i := range 6 { // the same count, of other tickets
			rows = fmt.Appendf(rows, `{"key": "spam%d", "value": "bug"}`+"\n", i)
		}
		w.OK(os.WriteFile(file, rows, 0o644))
		w.command(0, "savepoint restore --execute --replace --rows tickets="+file, dir)
		w.start()
		w.setAll("bug", "closed")
		w.expect(0, 6)
		w.closeAll()
	})
}

func TestRowsThatARemovedJoinHadLeftOutAreNotSubtracted(t *testing.T) {
	atEmptyHelpDesk(t, func(w *helpDesk) {
		w.hasOwners, w.needsOwner = true, true
		w.start()
		w.setIn("owners", "bug", "ann")
		w.setAll("spam", "spam")
		w.setAll("bug", "bug")
		w.expect(0, 6)
		w.stop()
		w.hasOwners, w.needsOwner = false, false
		w.start()
		w.expect(0, 6)
		w.closeAll()
	})
}

func TestRowsOfAnotherStoreLeaveTheContributions(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		w.stop()
		w.hasOwners = true
		w.start()
		w.setIn("owners", "bug", "ann")
		dir, file := w.saveAndStop(), filepath.Join(w.T.TempDir(), "owners")
		w.OK(os.WriteFile(file, []byte(`{"key": "bug0", "value": 2}`+"\n"), 0o644))
		w.command(0, "savepoint restore --execute --replace --rows owners="+file, dir)
		w.start()
		w.expect(6, 6)
		w.closeAll()
	})
}

// The restored offsets of the input no longer say that it has once fed the table directly.
func TestRestoreOfASortedInputLeavesTheContributions(t *testing.T) {
	atEmptyHelpDesk(t, func(w *helpDesk) {
		w.start()
		w.setAll("spam", "spam")
		w.stop()
		w.isSorted = true
		w.start()
		w.setAll("bug", "bug")
		w.expect(6, 6)
		w.command(0, "savepoint restore --execute --replace", w.saveAndStop())
		w.skipsSpam = true
		w.start()
		w.expect(6, 6)
		w.closeAll()
	})
}

func TestSkippedInputLeavesTheContributions(t *testing.T) {
	atHelpDesk(t, func(w *helpDesk) {
		w.stop()
		w.setAll("skipped", "bug")
		ctx := w.T.Context()
		committed, err := w.Admin.FetchOffsets(ctx, "app")
		w.OK(err)
		ends, err := w.Admin.ListEndOffsets(ctx, "tickets")
		w.OK(err)
		var moved kadm.Offsets
		for partition, o := range committed["tickets"] {
			o.At = ends["tickets"][partition].Offset
			moved.Add(o.Offset)
		}
		w.OK(w.Admin.CommitAllOffsets(ctx, "app", moved))
		w.allowsMove = true
		w.start()
		w.expect(6, 6)
		w.closeAll()
	})
}
