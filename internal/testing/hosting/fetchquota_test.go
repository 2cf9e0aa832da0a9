//go:build scenarios

package hosting

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The state of restoreOver has 6 MB, in batches of one row.
const rowCount, rowBytes = 120, 50_000

// restoring is an instance that restores rows to an empty disk.
type restoring struct {
	*rented
	app  *kolk.App
	log  logtest.Buffer
	rows func(key string) (string, bool, error)
}

// restoreOver fills a table or a global table, and then starts an instance behind a link.
func restoreOver(t *testing.T, link apptest.Link, isGlobal bool, body func(*restoring)) {
	onProfile(t, apptest.MSKProvisioned, 1, func(w *rented) {
		w.Create("rows", 1, "cleanup.policy", "compact")
		var rows store.KeyValueHandle[string, string]
		w.declare = func(b *topology.Builder) {
			countInto("totals", b.Stream(textTopic("events")))
			if isGlobal {
				rows = b.GlobalTable("rows", textTopic("rows"), store.FiniteKeys(rowCount)).Store()
			} else {
				rows = b.Table("rows", textTopic("rows"), store.FiniteKeys(rowCount), topology.SourceIsChangelog()).Store()
			}
		}
		producer, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		w.OK(err)
		defer producer.Close()
		for i := range rowCount {
			row := &kgo.Record{Topic: "rows", Key: fmt.Append(nil, i), Value: make([]byte, rowBytes)}
			w.OK(producer.ProduceSync(w.T.Context(), row).FirstErr())
		}
		if !isGlobal {
			first := w.start(w.config()).Ready()
			w.Settled("app", "rows")
			w.OK(first.Stop())
		}

		r, c := &restoring{rented: w}, w.config()
		c.Memory, c.Logger = 512<<20, slog.New(slog.NewTextHandler(&r.log, nil)) // so a fetch asks for 4 MiB
		w.WrapConn = link.Wrap
		r.app = w.start(c).App
		r.rows = func(key string) (string, bool, error) { return r.app.Store(rows).Get(w.T.Context(), key) }
		body(r)
	})
}

// finishes checks that all rows are restored in time, and that no notice is critical until then.
func (r *restoring) finishes(within time.Duration) {
	r.T.Helper()
	began := time.Now()
	isReady := r.Until(within, func() bool {
		h := r.app.Health()
		if slices.ContainsFunc(h.AllNotices, func(n kolk.NoticeHealth) bool { return n.Severity == "critical" }) {
			r.T.Fatalf("after %v: %v", time.Since(began), h.Notices)
		}
		return h.Ready
	})
	if !isReady {
		r.T.Fatalf("not restored after %v: %v", within, r.app.Health().Notices)
	}
	r.T.Log("restored after", time.Since(began))
	for i := range rowCount {
		if value, _, err := r.rows(fmt.Sprint(i)); err != nil || len(value) != rowBytes {
			r.T.Fatalf("row %d has %d bytes; error: %v", i, len(value), err)
		}
	}
}

// notice returns the text of the notice of a kind; empty if there is none.
func (r *restoring) notice(kind string) string {
	for _, n := range r.app.Health().AllNotices {
		if n.Kind == kind {
			return n.Problem + "; " + n.Remedy
		}
	}
	return ""
}

func tablesAndGlobalTables(t *testing.T, test func(t *testing.T, isGlobal bool)) {
	t.Run("table", func(t *testing.T) { test(t, false) })
	t.Run("global table", func(t *testing.T) { test(t, true) })
}

// What is free of the quota would carry the state in 20 s, but never 4 MiB at once.
func TestRestoreFinishesUnderAFetchQuota(t *testing.T) {
	tablesAndGlobalTables(t, func(t *testing.T, isGlobal bool) {
		quota := &apptest.Quota{BytesPerSecond: 450_000}
		quota.Take(150_000)
		restoreOver(t, apptest.Link{FetchQuota: quota}, isGlobal, func(r *restoring) {
			r.finishes(40 * time.Second)
			if n := strings.Count(r.log.String(), "a quota of the brokers slows restores"); n != 1 {
				r.T.Errorf("%d lines name the quota, want one:\n%s", n, &r.log)
			}
		})
	})
}

// Not even one batch fits into what is free.
func TestRestoreThatAQuotaStopsNamesTheQuota(t *testing.T) {
	tablesAndGlobalTables(t, func(t *testing.T, isGlobal bool) {
		quota := &apptest.Quota{BytesPerSecond: 450_000}
		quota.Take(449_000)
		restoreOver(t, apptest.Link{FetchQuota: quota, RoundTrip: time.Second / 2}, isGlobal, func(r *restoring) {
			r.Wait(90 * time.Second)
			for range 12 { // the Reader gives up after two minutes, and is called again
				commandtest.Words(r.T, r.notice("stalled-restore")).Says("stands still", "consumer_byte_rate")
				r.Wait(10 * time.Second)
			}
			if all := fmt.Sprint(r.app.Health().Notices); strings.Contains(all, "transactions") {
				r.T.Errorf("a notice names another cause: %s", all)
			}
			quota.Take(0)
			if !r.Until(time.Minute, func() bool { return r.app.Health().Ready }) {
				r.T.Errorf("not restored a minute after the quota became free: %v", r.app.Health().Notices)
			}
		})
	})
}

func TestRestoreThatMakesProgressHasNoCriticalNotice(t *testing.T) {
	tablesAndGlobalTables(t, func(t *testing.T, isGlobal bool) {
		slow := apptest.Link{More: map[kmsg.Key]time.Duration{kmsg.Fetch: 2 * time.Second}}
		restoreOver(t, slow, isGlobal, func(r *restoring) { r.finishes(time.Minute) })
	})
}

func TestRestoreThatStandsStillHasANotice(t *testing.T) {
	tablesAndGlobalTables(t, func(t *testing.T, isGlobal bool) {
		distant := apptest.Link{RoundTrip: 10 * time.Millisecond} // so the fault comes before the first fetch
		restoreOver(t, distant, isGlobal, func(r *restoring) {
			r.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "rows", Err: kerr.NotLeaderForPartition, Count: -1})
			r.Wait(90 * time.Second)
			got := r.notice("stalled-restore")
			if !strings.Contains(got, "leader answers") || strings.Contains(got, "quota") {
				r.T.Errorf("the notice is %q", got)
			}
		})
	})
}

// What is free of the quota would carry the backlog in 30 s, but never the 5 MB of one fetch.
func TestBacklogEndsUnderAFetchQuota(t *testing.T) {
	const partitions, count, bytes = 12, 240, 50_000
	tablesAndGlobalTables(t, func(t *testing.T, isGlobal bool) {
		onProfile(t, apptest.MSKProvisioned, 1, func(w *rented) {
			w.Create("rows", partitions, "cleanup.policy", "compact")
			var rows store.KeyValueHandle[string, string]
			w.declare = func(b *topology.Builder) {
				if isGlobal {
					rows = b.GlobalTable("rows", textTopic("rows"), store.FiniteKeys(count)).Store()
				} else {
					rows = b.Table("rows", textTopic("rows"), store.FiniteKeys(count), topology.SourceIsChangelog()).Store()
				}
			}
			producer, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
				kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2*bytes))
			w.OK(err)
			defer producer.Close()
			quota := &apptest.Quota{BytesPerSecond: 500_000}
			quota.Take(100_000)
			w.WrapConn = apptest.Link{FetchQuota: quota}.Wrap
			c := w.config()
			c.Memory, c.Workers = 512<<20, 1
			reader := w.start(c).Ready().App.Store(rows)

			var backlog []*kgo.Record
			for i := range count {
				backlog = append(backlog, &kgo.Record{Topic: "rows", Key: fmt.Append(nil, i), Value: make([]byte, bytes)})
			}
			w.OK(producer.ProduceSync(w.T.Context(), backlog...).FirstErr())
			began, found := time.Now(), 0
			for found < count && time.Since(began) < 90*time.Second {
				w.Wait(5 * time.Second)
				for ; found < count; found++ {
					if value, _, _ := reader.Get(w.T.Context(), fmt.Sprint(found)); len(value) != bytes {
						break
					}
				}
			}
			if took := time.Since(began); found < count || took < 15*time.Second {
				t.Errorf("the first %d of %d rows have come after %v", found, count, took)
			}
			t.Log("ended after", time.Since(began))
		})
	})
}
