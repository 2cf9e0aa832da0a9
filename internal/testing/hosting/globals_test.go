//go:build scenarios

package hosting

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// view is a topology with a global table, whose hook writes down its calls.
type view struct {
	*topology.Builder
	table topology.GlobalTable[string, string]
	calls logtest.Buffer
}

func newView(options ...topology.TableOption) *view {
	v := &view{Builder: topology.NewUnordered()}
	v.table = v.GlobalTable("flags", flags, few, options...).OnChange(func(key string, row *string) {
		if row == nil {
			row = new("deleted")
		}
		_, _ = v.calls.Write([]byte(key + "=" + *row + " "))
	})
	return v
}

func (v *view) wantCalls(t *testing.T, want string) {
	t.Helper()
	if got := strings.TrimSpace(v.calls.String()); got != want {
		t.Errorf("the hook got %q, want %q", got, want)
	}
	v.calls.Reset()
}

func (v *view) env(c kolk.Config) *verbs.Env {
	return &verbs.Env{Service: verbs.Service{Config: c,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return v.Build() }}}
}

func TestGlobalTableAloneServesSendAndWatch(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		v, ctx := newView(store.InMemory()), w.T.Context()
		w.Send("flags", "k=off")
		a, b := w.Start(v.Builder, w.Config("app")).Ready(), w.Start(v.Builder, w.Config("app")).Ready()
		rows := b.App.Store(v.table.Store())
		next, stop := iter.Pull2(store.Watch(ctx, rows, "k"))
		defer stop()
		before, err, _ := next()
		w.OK(err)
		token, err := a.App.Send(ctx, flags, "k", "on")
		w.OK(err)
		got, _, err := rows.Get(store.After(ctx, token), "k")
		w.OK(err)
		after, err, _ := next()
		w.OK(err)
		if before.Value != "off" || got != "on" || after.Value != "on" {
			w.T.Errorf("watched %v and %v, and read %q", before, after, got)
		}
		w.OK(a.Stop())
		w.Wait(3 * time.Minute)
		h := b.App.Health()
		for _, n := range h.Notices {
			if n.Subject != "global table flags" { // its topic is not compacted
				w.T.Errorf("notice %+v", n)
			}
		}
		if !h.Ready {
			w.T.Errorf("not ready: %+v", h)
		}
		w.OK(b.Stop())
	})
}

func TestHookGetsAllRowsAndThenEachChange(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		v, c := newView(), w.Config("app")
		v.table.OnChange(func(key string, _ *string) { mustBeGood(key) })
		w.Send("flags", "a=1", "a=2", "b=")
		r := w.Start(v.Builder, c).Ready()
		v.wantCalls(w.T, "a=2 b=")
		w.Send("flags", "a=3", "a=4")
		w.OK(w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "flags", Key: []byte("a")}).FirstErr())
		w.Wait(2 * time.Second)
		v.wantCalls(w.T, "a=3 a=4 a=deleted")
		w.OK(r.Stop())
		w.Send("flags", "c=5")
		r = w.Start(v.Builder, c).Ready()
		v.wantCalls(w.T, "b= c=5")
		w.Send("flags", "bad=6")
		wantBug(w.T, r.Failed(), "OnChange")
	})
}

func TestHookWaitsUntilQueriesSeeTheChange(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		v, release := newView(store.InMemory()), make(chan struct{})
		v.Stream(in).LeftJoinGlobal(v.table, func(k, _ string) (string, bool) { return k, true },
			func(value string, _ *string) string { <-release; return value },
		).To(topology.JSONTopic[string]("dead"))
		w.Start(v.Builder, w.Config("app")).Ready()
		w.Send("in", "k=slow")
		w.Wait(time.Second)
		w.Send("flags", "k=on")
		w.Wait(time.Second)
		v.wantCalls(w.T, "")
		close(release)
		w.Wait(2 * time.Second)
		v.wantCalls(w.T, "k=on")
	})
}

func TestSkipPassesABadRecordOfAGlobalTable(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		v, c := newView(store.InMemory()), w.Config("app")
		v.Stream(in).LeftJoinGlobal(v.table, func(k, _ string) (string, bool) { return k, true },
			func(value string, _ *string) string { return value }).GroupByKey().Count("counts", few, store.InMemory())
		r := w.Start(v.Builder, c).Ready()
		w.SendN(3, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "flags", Partition: 1, Key: []byte{"abc"[i]}, Value: []byte([]string{"1", "bad", "3"}[i])}
		})
		e, ok := errors.AsType[*kolk.RecordError](r.Failed())
		if !ok || !errors.Is(e, errBug) || !strings.HasPrefix(e.Skip, "flags/1@1:") {
			w.T.Fatalf("got %v, want the error of flags/1@1", e)
		}
		c.SkipRecords = []string{"flags/0@1", "flags/1@2"}
		wantBug(w.T, w.Start(v.Builder, c).Failed(), "--skip "+e.Skip)
		v.calls.Reset()

		c.SkipRecords = append(c.SkipRecords, e.Skip)
		r = w.Start(v.Builder, c).Ready()
		v.wantCalls(w.T, "a=1 c=3") // an entry costs no valid row
		if n := r.App.Health().Globals[0].Dropped["skipped"]; n != 1 {
			w.T.Errorf("%d records count as skipped, want 1", n)
		}
		w.Send("in", "a=x")
		w.Wait(2 * time.Second)
		w.OK(r.Stop())
		c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		env := v.env(c)
		env.Service.NoSideEffects = true
		commandtest.Run(w.T, env, 0, "reconcile")
	})
}

func TestDriverRunsAGlobalTableAlone(t *testing.T) {
	v := newView()
	d := topologytest.New(t, build(t, v.Builder))
	d.Input(flags).Send("a", "1")
	d.Input(flags).SendNull("a")
	d.Restart()
	token, err := d.Send(t.Context(), flags, "b", "2")
	if err != nil {
		t.Fatal(err)
	}
	got, _, err := d.Store(v.table.Store()).Get(store.After(t.Context(), token), "b")
	if got != "2" {
		t.Errorf("got %q, %v", got, err)
	}
	v.wantCalls(t, "a=1 a=deleted b=2")
}

func TestCommandsKnowAGlobalTableAlone(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		v, c := newView(store.InMemory()), w.Config("app")
		w.Send("flags", "k=on")
		c.HTTP.Token = "secret"
		served := c
		served.HTTP.Listen = "localhost:8080"
		top := build(w.T, v.Builder)
		r, err := apptest.Launch(top, served, w.Net.DialContext, func(a *kolk.App) {
			host.Of(a).Listen = w.Net.Listen
			overview.Mount(a, top, served.HTTP, func(...string) string { return "" })
		})
		w.OK(err)
		defer r.Stop()
		w.OK(r.App.WaitReady(w.T.Context()))
		c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		c.HTTP.Transport = &http.Transport{DialContext: w.Net.DialContext, DisableKeepAlives: true}
		run := func(code int, line string) commandtest.Printed {
			return commandtest.Words(w.T, commandtest.Run(w.T, v.env(c), code, line))
		}
		run(0, "plan")
		run(4, "status").Says("only global tables", "--instance").Lacks("no instance runs")
		run(3, "status --instance http://localhost:8080").Says("app: running", "global table flags").Lacks("CRITICAL")
		run(1, "run --until-end").Says("run without --until-end")
	})
}

func TestDevRunsAGlobalTableAlone(t *testing.T) {
	v := newView()
	e := v.env(kolk.Config{Logger: slog.New(slog.DiscardHandler)})
	root := e.Root("app")
	root.SetIn(strings.NewReader(`{"key": "k", "value": "on"}`))
	root.SetOut(t.Output())
	root.SetErr(t.Output())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	code := e.Execute(ctx, root, []string{"dev"})
	if code != 0 || ctx.Err() != nil {
		t.Errorf("exits with %d, %v", code, ctx.Err())
	}
	v.wantCalls(t, "k=on")
}
