//go:build scenarios

package plantest

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type stream = topology.Stream[string, string]

// job declares a build. It gets the stream of the topic "in", and returns what goes to "out".
type job func(*topology.Builder, stream) stream

var few = store.FiniteKeys(10)

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func (j job) builder() *topology.Builder {
	b := topology.NewUnordered()
	b.DefaultJSON()
	j(b, b.Stream(topic("in"))).To(topic("out"))
	return b
}

func (j job) then(next job) job {
	return func(b *topology.Builder, s stream) stream { return next(b, j(b, s)) }
}

func copying(_ *topology.Builder, s stream) stream { return s }

func concat(a, b string) string { return a + b }

type world struct {
	*apptest.World
	config kolk.Config
	setup  func(context.Context, *kolk.App) error

	hasNoStateDir bool // for plan
}

func inWorld(t *testing.T, body func(*world)) {
	apptest.Run(t, map[string]int32{"in": 1, "other": 1, "out": 1}, func(w *apptest.World) {
		body(&world{World: w, config: w.Config("app")})
	})
}

// run lets a build process some records, and returns its notices.
func (w *world) run(j job, records ...string) []kolk.Notice {
	w.T.Helper()
	r := w.Start(j.builder(), w.config).Ready()
	w.Send("in", records...)
	w.Wait(3 * time.Second)
	notices := r.App.Health().Notices
	w.OK(r.Stop())
	return notices
}

// plan also checks the exit code, and that nothing is written.
func (w *world) plan(code int, j job, flags ...string) printed {
	w.T.Helper()
	config := w.Config("app")
	if w.hasNoStateDir {
		config.StateDir = ""
	}
	config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext), admintest.ReadsOnly(w.T)}
	e := &verbs.Env{Service: verbs.Service{Config: config, Setup: w.setup,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return j.builder().Build() }}}
	var out bytes.Buffer
	root := e.Root("app")
	root.SetOut(&out)
	root.SetErr(io.Discard)
	if got := e.Execute(w.T.Context(), root, append([]string{"plan"}, flags...)); got != code {
		_, err := j.builder().Build()
		w.T.Fatalf("plan exits with %d, want %d (Build: %v):\n%s", got, code, err, &out)
	}
	return printed{w.T, out.String()}
}

type printed struct {
	t    testing.TB
	text string
}

func (p printed) has(n int, parts []string) printed {
	p.t.Helper()
	for _, part := range parts {
		if got := strings.Count(p.text, part); got != n {
			p.t.Errorf("%q occurs %d times, want %d:\n%s", part, got, n, p.text)
		}
	}
	return p
}

func (p printed) saysOnce(parts ...string) printed {
	p.t.Helper()
	return p.has(1, parts)
}

func (p printed) lacks(parts ...string) printed {
	p.t.Helper()
	return p.has(0, parts)
}
