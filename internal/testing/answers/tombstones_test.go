//go:build scenarios

package answers

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

func source(b *topology.Builder) table { return b.Table("rows", in, many).Store() }

// withRows starts an application whose input keeps tombstones for a minute.
func withRows(t *testing.T, declare func(*topology.Builder) table, body func(*world, *apptest.Instance)) {
	inWorld(t, map[string]int32{"unused": 1}, declare, func(w *world) {
		w.Create("in", 1, "cleanup.policy", "compact", "delete.retention.ms", "60000")
		r := w.start("app")
		w.call(r, "bo", "free")
		w.call(r, "ann", "gold")
		body(w, r)
	})
}

func (w *world) deleteAnn() { w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("ann")}) }

func update(int) *kgo.Record {
	return &kgo.Record{Topic: "in", Key: []byte("cy"), Value: []byte("free")}
}

// compactAfter deletes a row, updates another, and compacts the topic some time later.
func (w *world) compactAfter(d time.Duration) {
	w.deleteAnn()
	w.SendN(2, update)
	w.Wait(d)
	w.Compact()
}

func (w *world) expectNotice(r *apptest.Instance, want bool) {
	w.T.Helper()
	w.Wait(15 * time.Second)
	page := httptest.NewRecorder()
	apptest.Local(r.App.Handler()).ServeHTTP(page, httptest.NewRequest("GET", "/health", nil))
	if got := strings.Contains(page.Body.String(), "deletes of in/0"); got != want || r.App.Health().Degraded() {
		w.T.Errorf("notice of severity info: %t, want %t\n%s", got, want, page.Body)
	}
}

// direct passes the requests of commands to an instance, without a network.
type direct struct{ http.Handler }

func (d *direct) RoundTrip(r *http.Request) (*http.Response, error) {
	out := httptest.NewRecorder()
	d.ServeHTTP(out, r)
	return out.Result(), nil
}

func TestMissedTombstoneHasANoticeAndARemedy(t *testing.T) {
	for name, declare := range map[string]func(*topology.Builder) table{
		"unordered ToTable": plain,
		"repartitioned":     ordered(func(b *topology.Builder) table { return b.Table("rows", in.Repartitioned(), many).Store() }),
	} {
		t.Run(name, func(t *testing.T) {
			withRows(t, declare, func(w *world, r *apptest.Instance) {
				w.OK(r.Stop())
				w.compactAfter(time.Hour)
				for range 2 { // the notice outlives its instance
					r = w.start("app")
					w.expectNotice(r, true)
					w.expect(r, "ann", "gold")
					w.OK(r.Stop())
				}
				peer := new(direct)
				w.tune = func(c *kolk.Config) {
					c.HTTP = kolk.HTTP{URL: "http://app", Token: "read", WriteToken: "write", Transport: peer}
				}
				r = w.start("app")
				peer.Handler = r.App.Handler()
				w.run(4, "reconcile --store rows --show 0").Says("ann").Lacks("free")
				w.run(0, "state erase rows ann --execute")
				w.Wait(5 * time.Second)
				w.expect(r, "ann", "")
				w.expect(r, "bo", "free")
			})
		})
	}
}

func TestTombstoneMissedInAPause(t *testing.T) {
	withRows(t, source, func(w *world, r *apptest.Instance) {
		w.run(0, "pause --execute")
		w.SendN(100_000, update) // a paused task fetches until its queue is full
		w.Wait(5 * time.Second)
		w.compactAfter(2 * time.Minute)
		w.run(0, "resume --execute")
		w.expectNotice(r, false)
		w.expect(r, "ann", "")
		w.expect(r, "bo", "free")
	})
}

func TestTombstoneMissedByAnOldSavepoint(t *testing.T) {
	withRows(t, source, func(w *world, r *apptest.Instance) {
		dir := t.TempDir()
		w.run(0, "savepoint create --execute", dir)
		w.compactAfter(2 * time.Minute)
		w.expectNotice(r, false)
		w.OK(r.Stop())
		w.run(0, "savepoint restore --application app2 --execute", dir)
		w.expectNotice(w.start("app2"), true)
	})
}

func TestRestartInAFirstLoadHasNoNotice(t *testing.T) {
	inWorld(t, map[string]int32{"unused": 1}, source, func(w *world) {
		w.Create("in", 1, "cleanup.policy", "compact")
		old := time.Now().Add(-100 * time.Hour)
		w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("first"), Value: []byte("free"), Timestamp: old})
		for range 2 { // each owner loads half of a compacted history
			w.SendN(3, func(i int) *kgo.Record {
				r := update(i)
				r.Timestamp = old
				return r
			})
			w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("bo"), Value: []byte("free"), Timestamp: old})
			w.Compact()
			r := w.start("app")
			w.expectNotice(r, false)
			w.OK(r.Stop())
		}
	})
}

func TestNoNoticeIfNoTombstoneIsMissed(t *testing.T) {
	restored := func(b *topology.Builder) table {
		return b.Table("rows", in, many, topology.SourceIsChangelog()).Store()
	}
	for name, c := range map[string]struct {
		declare   func(*topology.Builder) table
		meanwhile func(*world)
	}{
		"short stop":          {source, func(w *world) { w.compactAfter(time.Second) }},
		"source is changelog": {restored, func(w *world) { w.compactAfter(time.Hour) }},
		"first load": {source, func(w *world) {
			w.compactAfter(time.Hour)
			w.run(0, "reset --execute")
		}},
		"aborted records": {source, func(w *world) {
			cl, err := kgo.NewClient(kgo.SeedBrokers(w.Config("app").Brokers...), kgo.Dialer(w.Net.DialContext),
				kgo.TransactionalID("upstream"))
			w.OK(err)
			defer cl.Close()
			w.OK(cl.BeginTransaction())
			w.OK(cl.ProduceSync(w.T.Context(), &kgo.Record{Topic: "in", Key: []byte("bo")}).FirstErr())
			w.OK(cl.EndTransaction(w.T.Context(), kgo.TryAbort))
			w.deleteAnn()
			w.Wait(20 * time.Minute)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withRows(t, c.declare, func(w *world, r *apptest.Instance) {
				w.OK(r.Stop())
				c.meanwhile(w)
				r = w.start("app")
				w.expectNotice(r, false)
				w.expect(r, "ann", "")
			})
		})
	}
}
