//go:build scenarios

package verbs_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// binary is a program with the verbs. Without a Topology it is cmd/kolk.
type binary struct {
	verbs.Service
	t     *testing.T
	stdin string
}

// binaryOf returns the program of an application in w. declare may be nil.
func binaryOf(w *apptest.World, app string, declare func() *topology.Builder) binary {
	b := binary{t: w.T, Service: verbs.Service{Config: w.Config(app), NoSideEffects: true}}
	// The fake broker asks for metrics, and each of the many clients would make a compressor for them.
	b.Config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext), kgo.DisableClientMetrics()}
	if declare != nil {
		b.Topology = func(*registry.Registry) (*topology.Topology, error) { return declare().Build() }
	}
	return b
}

// outcome is how a verb has ended.
type outcome struct {
	t              *testing.T
	args           []string
	code           int
	stdout, stderr string
}

func (b binary) call(ctx context.Context, args ...string) outcome {
	var stdout, stderr strings.Builder
	e := &verbs.Env{Service: b.Service}
	root := e.Root("shop")
	root.SetIn(strings.NewReader(b.stdin))
	root.SetOut(&stdout)
	root.SetErr(zerolog.SyncWriter(&stderr)) // the log and the verb share it
	code := e.Execute(ctx, root, args)
	return outcome{b.t, args, code, stdout.String(), stderr.String()}
}

// exits runs a verb, which must end with this code.
func (b binary) exits(code int, args ...string) outcome {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), 20*time.Minute)
	defer cancel()
	o := b.call(ctx, args...)
	if o.code != code {
		b.t.Fatalf("%q: exit code %d, want %d\n%s%s", args, o.code, code, o.stdout, o.stderr)
	}
	return o
}

func (b binary) ok(args ...string) outcome {
	b.t.Helper()
	return b.exits(0, args...)
}

// start runs an instance, and waits until it is ready. Call stop before the broker ends.
func (b binary) start(args ...string) (app *kolk.App, stop func() outcome) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	apps, ended, setUp := make(chan *kolk.App, 1), make(chan outcome, 1), b.Setup
	b.Setup = func(ctx context.Context, app *kolk.App) error {
		apps <- app
		if setUp == nil {
			return nil
		}
		return setUp(ctx, app)
	}
	go func() {
		ended <- b.call(ctx, args...)
		cancel()
	}()
	stop = sync.OnceValue(func() outcome {
		cancel()
		return <-ended
	})
	select {
	case app = <-apps:
	case <-ctx.Done():
	}
	if app == nil || app.WaitReady(ctx) != nil {
		b.t.Fatalf("%q does not start: %s", args, stop().stderr)
	}
	return app, stop
}

// says checks that each text is in one of the two outputs. Runs of white space count as one space.
func (o outcome) says(texts ...string) outcome {
	o.t.Helper()
	all := strings.Join(strings.Fields(o.stdout+o.stderr), " ")
	for _, text := range texts {
		if !strings.Contains(all, text) {
			o.t.Errorf("%q does not say %q:\n%s%s", o.args, text, o.stdout, o.stderr)
		}
	}
	return o
}

func (o outcome) decode(v any) {
	o.t.Helper()
	if err := json.Unmarshal([]byte(o.stdout), v); err != nil {
		o.t.Fatalf("%q: %v\n%s", o.args, err, o.stdout)
	}
}

// produce sends records, and returns them with their partitions and offsets.
func produce(w *apptest.World, lists ...[]*kgo.Record) []*kgo.Record {
	w.T.Helper()
	all := slices.Concat(lists...)
	w.OK(w.Client.ProduceSync(w.T.Context(), all...).FirstErr())
	return all
}

// inOrder makes a declaration one of NewStrict(0).
func inOrder(declare declaration) declaration {
	return func(b *topology.Builder) migrateStream {
		apptest.Strict(b)
		return declare(b)
	}
}

// totalsBecome waits until the output of totals equals the batch over an input.
func totalsBecome(w *apptest.World, s shoptest.Shop, input []*kgo.Record) {
	w.T.Helper()
	var diff string
	for range 60 {
		w.Wait(time.Second)
		got, err := shoptest.Decode(w.Read(s.Prefix+"totals"), nil)
		w.OK(err)
		if diff = cmp.Diff(s.Batch(input).Totals, got.Totals); diff == "" {
			return
		}
	}
	w.T.Fatalf("totals (-batch +output):\n%s", diff)
}
