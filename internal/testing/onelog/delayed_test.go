//go:build scenarios

package onelog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// expectDelayNotice checks that one notice tells of delayed results, and has some words. Without
// words, there must be none.
func (w *world) expectDelayNotice(words ...string) {
	w.T.Helper()
	var all []string
	for _, n := range host.Of(w.last.App).Snapshot().Infos {
		if strings.HasPrefix(n.Subject, "results of ") {
			all = append(all, fmt.Sprint(n.Kind)+": "+n.Subject+": "+n.Problem+": "+n.Remedy)
		}
	}
	if len(all) != min(len(words), 1) {
		w.T.Fatalf("notices %q, want the words %q", all, words)
	}
	for _, word := range words {
		if !strings.Contains(all[0], word) {
			w.T.Errorf("%q lacks %q", all[0], word)
		}
	}
}

func TestTimeOutBehindAFilterIsOverdueWhileItsPartitionIsBusy(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		views := func(n int) {
			for range n {
				w.Wait(5 * second)
				w.send(in, event{ID: "v", Kind: "view"})
			}
		}
		w.start(kolk.Config{}, unpaidBehindAFilter)
		w.send(in, event{ID: "o", Kind: "order"})
		views(36)
		w.expectDelayNotice()
		views(4)
		w.expectDelayNotice("overdue", "CloseIdle", "NewUnordered")
		w.expect()

		w.OK(w.last.Stop())
		w.start(kolk.Config{CloseIdle: minute}, unpaidBehindAFilter)
		views(3)
		w.expect("o=unpaid")
	})
}

func TestRecordWithoutARowThatHoldsManyWindowsHasANotice(t *testing.T) {
	for name, count := range map[string]func(stream){
		"in its task":    func(s stream) { finals(s.GroupByKey().Windowed(window.Tumbling(minute)).Count("counts")) },
		"behind a topic": minutesByRef,
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{}, func(b *topology.Builder) {
					customers := b.Table("customers", rows, few)
					count(b.Stream(in).JoinTableWithin("waiting", customers, day, func(o, _ event) event { return o }))
				})
				unknown, known := event{ID: "bob", Ref: "bob", At: w.at(-hour)}, event{ID: "ann", Ref: "ann", At: w.at(-hour)}
				soon := event{ID: "ann", Ref: "ann", At: w.at(3*minute - hour)}
				w.send(rows, known)
				w.send(in, unknown, known, soon)
				w.Wait(70 * second)
				w.expectDelayNotice()
				w.send(in, event{ID: "ann", Ref: "ann"})
				w.Wait(70 * second)
				w.expectDelayNotice("held-results", "counts", "waiting", "shorten the wait")
				w.expect()

				w.send(rows, unknown)
				w.Wait(5 * second)
				w.expectDelayNotice()
				w.expect(batchFinals([]event{unknown, known, soon}, minute)...)
			})
		})
	}
}

// The row must stay, because the record that waits will look it up.
func TestDeleteThatAQuietStreamHoldsHasANotice(t *testing.T) {
	declare := func(b *topology.Builder) {
		table := b.Table("rows", rows, store.TTL(20*second))
		b.Stream(in).InOrder("sorted", 5*second).JoinTable(table, func(o, _ event) event { return o })
		table.MapValues(func(e event) string { return e.ID }).To(out)
	}
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, declare)
		w.send(in, event{ID: "old", At: w.at(-150 * second)})
		w.send(rows, event{ID: "old", At: w.at(-150 * second)}, event{ID: "new"})
		w.Wait(70 * second)
		w.expectDelayNotice("held-results", "rows", "sorted", "CloseIdle")

		w.OK(w.last.Stop())
		w.start(kolk.Config{CloseIdle: 10 * second}, declare)
		w.Wait(15 * second)
		if got := w.Read("out"); len(got) != 3 || string(got[2].Key) != "old" || got[2].Value != nil {
			t.Errorf("%d records, want two rows and the delete of the old one", len(got))
		}
	})
}
