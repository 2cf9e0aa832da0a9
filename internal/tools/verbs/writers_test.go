package verbs_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// writersWorld has the application shop, which runs, and has sent one result.
type writersWorld struct {
	*apptest.World
	shop *apptest.Instance
}

var writersBuild = tally{name: "a"}.declare

func inWritersWorld(t *testing.T, body func(w writersWorld)) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "out2": 1}, func(world *apptest.World) {
		w := writersWorld{World: world}
		w.shop = w.run("shop")
		w.step()
		body(w)
	})
}

func (w writersWorld) run(name string) *apptest.Instance {
	return w.Start(writersBuild(), w.Config(name)).Ready()
}

func (w writersWorld) as(name string) binary { return binaryOf(w.World, name, writersBuild) }

func (w writersWorld) step() {
	w.Send("in", "k=v")
	w.Wait(3 * time.Second)
}

// sent checks the output, in which each result is a number of strokes.
func (w writersWorld) sent(want ...int) {
	w.T.Helper()
	var got []int
	for _, r := range w.Read("out") {
		got = append(got, len(r.Value))
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("the output has %v, want %v", got, want)
	}
}

func (w writersWorld) notices(app *kolk.App, want ...string) {
	w.T.Helper()
	var got []string
	for _, n := range app.Health().Notices {
		got = append(got, n.Subject)
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("notices %q, want %q", got, want)
	}
}

func (w writersWorld) cutOver() *apptest.Instance {
	w.as("shop").ok("dualrun", "start", "v2", "--execute")
	next := w.run(dualrunName)
	w.step()
	w.as("shop").ok("dualrun", "cutover", "v2", "--execute")
	w.step()
	return next
}

func (w writersWorld) savepoint(name string) string {
	dir := filepath.Join(w.T.TempDir(), "savepoint")
	w.as(name).ok("savepoint", "create", dir, "--execute")
	return dir
}

// serves checks the readiness probe, and a query in Go and over HTTP.
func (w writersWorld) serves(r *apptest.Instance, want bool) {
	w.T.Helper()
	status := func(h http.Handler, path string) int {
		rec := httptest.NewRecorder()
		h.ServeHTTP(rec, httptest.NewRequest("GET", path, nil))
		return rec.Code
	}
	_, _, err := r.App.Store(store.NewKeyValue("a", serde.String(), serde.String(), store.FiniteKeys(10))).
		Get(w.T.Context(), "k")
	got := fmt.Sprint(r.App.Health().Ready, status(r.App.Ready(), "/"), status(r.App.Handler(), "/stores/a?key=k"),
		status(r.App.Live(), "/"))
	if want && (got != "true 200 200 200" || err != nil) ||
		!want && (got != "false 503 503 200" || !errors.Is(err, store.ErrMoved)) {
		w.T.Errorf("ready, /readyz, /stores and /livez are %s; the query: %v", got, err)
	}
}

func (o outcome) lacks(text string) {
	o.t.Helper()
	if strings.Contains(o.stdout+o.stderr, text) {
		o.t.Errorf("%q says %q:\n%s%s", o.args, text, o.stdout, o.stderr)
	}
}

func TestSecondWriterIsNoticedInBothApplications(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		typo := w.as("shpo")
		typo.provenReadOnly().ok("plan").says("second writer shop", "writes out too", "This build can start")
		typo.provenReadOnly().ok("doctor").says("writers warning application shop runs")
		w.as("shop").ok("plan").lacks("writer")
		other := w.Start(tally{name: "a", out: "2"}.declare(), w.Config("other")).Ready()
		second := w.run("shpo")
		w.Wait(30 * time.Second)
		w.notices(second.App, "second writer shop")
		w.notices(w.shop.App, "second writer shpo")
		w.notices(other.App)
		w.as("shop").ok("doctor").says("application shpo runs")
		rec := httptest.NewRecorder()
		w.shop.App.Handler().ServeHTTP(rec, httptest.NewRequest("GET", "/health", nil))
		if !strings.Contains(rec.Body.String(), `"second-writer"`) {
			t.Errorf("/health lacks the kind: %s", rec.Body)
		}
		w.OK(second.Stop())
		second = w.run("shpo") // this is no first start
		w.Wait(30 * time.Second)
		w.notices(second.App, "second writer shop")
		w.OK(second.Stop())
		w.Wait(30 * time.Second)
		w.notices(w.shop.App)
		w.as("shop").ok("plan").lacks("writer")
	})
}

func TestStoppedWriterIsNamedOnlyAtAFirstStart(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.OK(w.shop.Stop())
		w.as("shpo").ok("plan").says("former writer shop")
		r := w.run("shpo")
		w.Wait(30 * time.Second)
		w.notices(r.App, "former writer shop")
		w.OK(r.Stop())
		r = w.run("shpo")
		w.Wait(time.Minute)
		w.notices(r.App)
		w.OK(r.Stop())
		_, err := w.Admin.DeleteGroups(w.T.Context(), "shop", "shpo") // as their offsets expire
		w.OK(err)
		w.as("third").ok("plan").lacks("writer")
	})
}

func TestOneApplicationCanDeclareASharedOutput(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.as("audit").ok("plan", "--shared-outputs=out").lacks("writer")
		w.as("audit").ok("doctor", "--shared-outputs=out").says("writers ok")
		app, stop := w.as("audit").start("run", "--shared-outputs=out")
		defer stop()
		w.Wait(time.Minute)
		w.notices(app)
		w.notices(w.shop.App)
	})
}

func TestGroupThatMayNotBeDescribedIsNoProblem(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := r.ResponseKind().(*kmsg.OffsetFetchResponse)
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "shop", ErrorCode: kerr.GroupAuthorizationFailed.Code}}
			return resp, nil, r.(*kmsg.OffsetFetchRequest).Groups[0].Group == "shop"
		})
		w.as("shpo").ok("plan").lacks("Notice")
		r := w.run("shpo")
		w.Wait(time.Minute)
		w.notices(r.App)
	})
}

func TestRetiredVersionIsNotReadyAndNoSecondWriter(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop := w.as("shop")
		shop.ok("dualrun", "start", "v2", "--execute")
		next := w.run(dualrunName)
		areAlone := func() {
			t.Helper()
			w.step()
			w.Wait(time.Minute)
			w.notices(w.shop.App)
			w.notices(next.App)
			shop.ok("plan").lacks("writer")
			w.as(dualrunName).ok("plan").lacks("writer")
		}
		areAlone()
		w.serves(next, true)
		shop.ok("dualrun", "cutover", "v2", "--execute")
		areAlone()
		w.serves(w.shop, false)
		w.serves(next, true)
		shop.exits(verbs.Negative, "savepoint", "create", filepath.Join(t.TempDir(), "old"), "--execute").
			says("--application " + dualrunName)
		shop.ok("state", "get", "a", "k").says("||", "was cut over")
		w.as("shpo").ok("plan").says("second writer " + dualrunName).lacks("writer shop:")
		shop.ok("dualrun", "cutover", "v2", "--back", "--execute")
		areAlone()
		w.serves(w.shop, true)
		w.serves(next, false)
		w.sent(1, 2, 3, 4)
	})
}

func TestRestoreRetiresTheOldName(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		dir, next := w.savepoint("shop"), w.as("shop2")
		next.ok("savepoint", "restore", dir).says("With --retire")
		next.ok("savepoint", "restore", dir, "--retire").says("shop is retired", "Nothing was changed")
		w.step()
		for n := 1; savepointKilled(w.World, next, n, "savepoint", "restore", dir, "--retire", "--execute"); n += 11 {
		}
		next.ok("savepoint", "restore", dir, "--retire", "--execute")
		w.step()
		w.serves(w.shop, false)
		r := w.run("shop2")
		w.Wait(time.Minute)
		w.sent(1, 2, 2, 3) // the result since the savepoint comes again
		w.notices(r.App)
		w.notices(w.shop.App)
		w.as("shop3").exits(verbs.Negative, "savepoint", "restore", dir, "--retire", "--execute").
			says("shop does not write the real outputs")
		w.as("shop").exits(verbs.Negative, "resume", "--execute").says("belong to shop2")
		w.OK(r.Stop())
		next.ok("reset", "--execute")
		w.as("shop").ok("resume", "--execute").says("sends all results since then again")
		w.step()
		w.serves(w.shop, true)
		w.sent(1, 2, 2, 3, 3, 4)
	})
}

func TestNameCanBeUsedAgainAfterACutover(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, next := w.as("shop"), w.cutOver()
		w.OK(errors.Join(w.shop.Stop(), next.Stop()))
		shop.ok("reset", "--execute")
		shop.exits(verbs.Negative, "resume", "--execute").says("belong to " + dualrunName)
		w.as(dualrunName).ok("reset", "--execute")
		r := w.run("shop")
		shop.ok("resume").says("Nothing was changed")
		w.step()
		w.sent(1, 2, 3)
		for n := 1; savepointKilled(w.World, binaryOf(w.World, "shop", nil), n, "resume", "--execute"); n += 2 {
		}
		w.run(dualrunName) // it must not write any more
		w.step()
		w.serves(r, true)
		w.sent(1, 2, 3, 1, 2, 3, 4, 5)
	})
}

func TestNameStaysRetiredWhileTheHeirOfItsHeirHasState(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.OK(w.cutOver().Stop())
		w.as("shop3").ok("savepoint", "restore", w.savepoint(dualrunName), "--retire", "--execute")
		w.as(dualrunName).ok("reset", "--execute")
		w.as("shop").exits(verbs.Negative, "resume", "--execute").says("belong to shop3")
	})
}

func TestRestoreMovesTheStateBackToARetiredName(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, next := w.as("shop"), w.cutOver()
		w.OK(w.shop.Stop())
		shop.ok("reset", "--execute")
		shop.ok("savepoint", "restore", w.savepoint(dualrunName), "--retire", "--execute")
		r := w.run("shop")
		w.step()
		w.serves(r, true)
		w.serves(next, false)
		w.sent(1, 2, 3, 4)
	})
}
