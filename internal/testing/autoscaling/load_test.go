//go:build scenarios

package autoscaling

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

const cost = 50 * time.Millisecond // of a record

var (
	topics = map[string]int32{"in": 2, "out": 1}
	in     = topology.NewTopic("in", serde.String(), serde.String())
	out    = topology.NewTopic("out", serde.String(), serde.String())
)

func working() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(in).Peek(func(_, _ string) { <-time.After(cost) }).To(out)
	return b
}

func calling() *topology.Builder {
	call := func(_ context.Context, _, value string) (string, error) {
		<-time.After(4 * cost)
		return value, nil
	}
	b := topology.NewUnordered()
	b.Stream(in).LookUpAsync("call", topology.Calls{AtOnce: 1, Timeout: time.Second}, call).To(out)
	return b
}

// sendBacklog writes an hour of history, so that a task that reads it is catching up.
func sendBacklog(w *apptest.World, partitions, keys int) {
	const records = 3600
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("in")
	next := 0
	w.SendN(records*partitions, func(i int) *kgo.Record {
		r := &kgo.Record{Topic: "in", Partition: int32(i / records), Value: []byte("v"),
			Timestamp: time.Now().Add(time.Duration(i%records-records) * time.Second)}
		if i%keys == 0 {
			next = 0
		}
		for r.Key == nil || partitioner.Partition(r, 2) != int(r.Partition) {
			r.Key = fmt.Append(nil, next)
			next++
		}
		return r
	})
}

// command runs with flags, and must exit with code.
type command func(code int, flags string) commandtest.Printed

// serve runs an instance with the routes of package cli.
func serve(w *apptest.World, b *topology.Builder, c kolk.Config) (status command, stop func()) {
	top, err := b.Build()
	w.OK(err)
	c.HTTP = kolk.HTTP{URL: "http://127.0.0.1:8000", Token: "secret",
		Transport: &http.Transport{DialContext: w.Net.DialContext}}
	r, err := apptest.Launch(top, c, w.Net.DialContext, func(app *kolk.App) {
		overview.Mount(app, top, c.HTTP, func(words ...string) string { return strings.Join(words, " ") })
	})
	w.OK(err)
	listener, err := w.Net.Listen("tcp", "127.0.0.1:8000")
	w.OK(err)
	server := &http.Server{Handler: r.App.Handler()}
	go server.Serve(listener)
	c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
	status = func(code int, flags string) commandtest.Printed {
		e := &verbs.Env{Service: verbs.Service{Config: c}}
		return commandtest.Words(w.T, commandtest.Run(w.T, e, code, "status "+flags))
	}
	return status, func() {
		server.Close()
		w.OK(r.Stop())
		w.Wait(time.Second) // for a call in flight
	}
}

func TestStatusSaysWhyMoreInstancesWouldNotHelp(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // with fewer CPUs than workers, causes are guesses
	for name, c := range map[string]struct {
		declare                   func() *topology.Builder
		workers, partitions, keys int // partitions and keys with records
		cause, problem, remedy    string
	}{
		"idle":          {declare: working, workers: 2},
		"shared worker": {declare: working, workers: 1, partitions: 2, keys: 100},
		"hot partition": {working, 2, 1, 100, "task", "would not help: this task alone", "use more partitions"},
		"hot key":       {working, 1, 1, 1, "task", "would not help: this task alone", "let the producers"},
		"few tasks":     {working, 2, 2, 100, "partitions", "would not help: there are no more tasks (2)", "more partitions"},
		"slow service":  {calling, 1, 2, 100, "service", "would not help: it mostly waits for the calls", "Calls.AtOnce"},
		"slow brokers":  {working, 1, 1, 100, "brokers", "may not help (guess): it is behind", "duration of commits"},
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, topics, func(w *apptest.World) {
				sendBacklog(w, c.partitions, c.keys)
				if c.cause == "brokers" {
					w.Slow(kmsg.EndTxn, 2*time.Second)
				}
				config := w.Config("app")
				config.Workers, config.CommitEvery = c.workers, 500*time.Millisecond
				status, stop := serve(w, c.declare(), config)
				defer stop()
				w.Wait(30 * time.Second)
				status(0, "").Lacks("not help:").Lacks("(guess):")
				w.Wait(50 * time.Second)
				if c.cause == "" {
					status(0, "--output json").Says(`"worker_busy"`).Lacks("bottleneck").Lacks("scaling")
					return
				}
				code := 0
				if c.keys == 1 {
					code = 3 // the notice hot-key is a warning
				}
				status(code, "").Says("more instances "+c.problem, c.remedy)
				status(code, "--output json").Says(`"kind": "scaling"`,
					fmt.Sprintf(`"cause": %q, "guess": %v`, c.cause, c.cause == "brokers"))
			})
		})
	}
}

func TestMetricsOfTheAutoscalingRules(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		c := w.Config("app")
		c.Workers, c.Standbys = 2, 1
		r := w.Start(working(), c).Ready()
		metrics := func() commandtest.Printed {
			var text strings.Builder
			for _, f := range r.App.Metrics().Families {
				for _, s := range f.Series {
					fmt.Fprintf(&text, "%s%v=%v; ", f.Name, s.Values, s.Value)
				}
			}
			return commandtest.Words(w.T, text.String())
		}
		w.SendN(60, func(i int) *kgo.Record { return &kgo.Record{Topic: "in", Partition: int32(i / 40), Value: []byte("v")} })
		w.Wait(5 * time.Second)
		metrics().Says("kolk_workers[]=2;", "kolk_standbys_configured[]=1;", "kolk_brokers_unreachable[]=0;")
		for p, task := range r.App.Health().Tasks {
			metrics().Says(fmt.Sprintf("kolk_task_busy_seconds_total[in %d]=%d;", p, 2-p),
				fmt.Sprintf("kolk_worker_busy_seconds_total[%d]=%d;", task.Worker, 2-p))
		}
		r.Cable.Unplug()
		w.Wait(time.Minute)
		metrics().Says("kolk_brokers_unreachable[]=1;")
		r.Cable.Plug()
		w.Wait(30 * time.Second)
		metrics().Says("kolk_brokers_unreachable[]=0;")
	})
}
