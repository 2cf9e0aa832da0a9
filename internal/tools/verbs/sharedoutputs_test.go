//go:build scenarios

package verbs_test

import (
	"encoding/json"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// copier returns an application that copies a topic to out.
func copier(w *apptest.World, name, input string) binary {
	return migrateBinary(w, name, func(b *topology.Builder) migrateStream { return b.Stream(migrateTopic(input)) })
}

// onlyInforms checks that `status` shows some texts, and that no script or alert would react.
func (b binary) onlyInforms(app *kolk.App, texts ...string) {
	b.t.Helper()
	b.ok("status").says(texts...)
	if h := app.Health(); h.Degraded() {
		b.t.Errorf("the instance is degraded: %v", h.Notices)
	}
	get := func(path string) *httptest.ResponseRecorder {
		rec, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		r.Header.Set("Authorization", "Bearer "+b.Config.HTTP.Token)
		app.Handler().ServeHTTP(rec, r)
		return rec
	}
	outcome{t: b.t, stdout: get("/metrics").Body.String()}.says(`kolk_notices{application="shop"} 0`)
	for _, path := range []string{"/health", "/kolk/api/v1/instance"} { // 0.4.0 would warn of all Notices
		var got struct{ Notices, Infos []any }
		if err := json.Unmarshal(get(path).Body.Bytes(), &got); err != nil || len(got.Notices) > 0 || len(got.Infos) == 0 {
			b.t.Errorf("%s has %+v, error %v", path, got, err)
		}
	}
}

func TestOutputSharedWithoutAnInputOnlyInforms(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"orders": 1, "bills": 1, "out": 1}, func(w *apptest.World) {
		billing := copier(w, "billing", "bills")
		billing.whileRunning(func() { w.Wait(2 * time.Second) })
		shop, server := copier(w, "shop", "orders").servingAt(w, 8001)
		defer server.Close()
		app, stop := shop.start("run")
		defer stop()
		w.Wait(2 * time.Second)
		shop.onlyInforms(app, "INFO former writer billing")
		billing.whileRunning(func() {
			w.Wait(25 * time.Second)
			shop.onlyInforms(app, "INFO other writer billing")
			billing.ok("pause", "--execute")
			w.Wait(25 * time.Second)
			shop.onlyInforms(app, "INFO other writer billing")
		})
	})
}

// dropRemarks makes the offsets of a group like those of 0.3.0.
func dropRemarks(w *apptest.World, group string) {
	all, err := w.Admin.FetchOffsets(w.T.Context(), group)
	w.OK(err)
	var offsets kadm.Offsets
	for _, o := range all.Sorted() {
		m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(o.Metadata))
		w.OK(err)
		m.Marks, m.Remarks = nil, meta.Remarks{}
		o.Metadata = m.Encode()
		offsets.Add(o.Offset)
	}
	w.OK(w.Admin.CommitAllOffsets(w.T.Context(), group, offsets))
}

func TestInputAndOutputSharedSinceBeforeTheUpgradeOnlyInform(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		step := func() {
			w.Send("in", "k=v")
			w.Wait(2 * time.Second)
		}
		for _, name := range []string{"shop", "audit"} {
			copier(w, name, "in").whileRunning(step)
			dropRemarks(w, name)
			copier(w, name, "in").whileRunning(step) // what it learns here must outlast a restart
		}
		_, stopAudit := copier(w, "audit", "in").start("run")
		defer stopAudit()
		shop, server := copier(w, "shop", "in").servingAt(w, 8001)
		defer server.Close()
		app, stop := shop.start("run")
		defer stop()
		step()
		w.Wait(25 * time.Second)
		shop.onlyInforms(app, "INFO other writer audit")

		copier(w, "shpo", "in").exits(verbs.Negative, "plan").says("second writer shop")
		copied := copier(w, "copy", "in")
		copied.restore(0, shop.savepoint())
		copied.exits(verbs.Negative, "plan").says("second writer shop")
		shop.ok("pause", "--execute")
		stopAudit()
		copied.whileRunning(step)
		shop.ok("resume", "--execute")
		copied.whileRunning(func() {
			step()
			w.Wait(45 * time.Second)
			shop.exits(verbs.Negative, "status").says("CRITICAL second writer copy")
		})
	})
}

func TestWritersWithTheSamePatternShareAnInput(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"log-1": 1, "out": 1}, func(w *apptest.World) {
		logs := func(b *topology.Builder) migrateStream { return b.StreamMatching(migrateTopic("logs"), "log-.*", 1) }
		w.Send("log-1", "k=v")
		migrateBinary(w, "shop", logs).whileRunning(func() {
			w.Wait(2 * time.Second)
			migrateBinary(w, "shpo", logs).exits(verbs.Negative, "plan").says("second writer shop")
		})
	})
}
