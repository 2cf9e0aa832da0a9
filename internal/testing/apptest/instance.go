package apptest

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Instance is an App that runs.
type Instance struct {
	App   *kolk.App
	Stop  func() error // ends the App, and returns the error of Run
	Cable *Cable

	w        *World
	ended    chan struct{} // closed when Run has returned
	leftOpen []string      // ids of the clients that were open then
}

// Config returns the settings of an instance with an empty disk. It logs if the environment
// variable KOLK_LOG is set.
func (w *World) Config(app string) kolk.Config {
	level := slog.LevelError + 4
	if os.Getenv("KOLK_LOG") != "" {
		level = slog.LevelDebug
	}
	return kolk.Config{Application: app, Brokers: w.Fake.ListenAddrs(), StateDir: w.T.TempDir(),
		Workers: 1, Memory: 32 << 20, MinFreeDisk: 1,
		InternalTopics: kolk.InternalTopics{Config: map[string]string{"retention.ms": "-1"}},
		Logger:         slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))}
}

// Start runs a topology until it is stopped, or until the test ends.
func (w *World) Start(b *topology.Builder, c kolk.Config) *Instance {
	w.T.Helper()
	top, err := b.Build()
	w.OK(err)
	r, err := Launch(top, c, w.dial, nil)
	w.OK(err)
	r.w, w.apps = w, append(w.apps, r)
	return r
}

// Launch runs a topology outside of a World, so Failed, Started and Ready cannot be used. setUp is
// called before Run, and may be nil.
func Launch(top *topology.Topology, c kolk.Config, dial Dialer, setUp func(*kolk.App)) (_ *Instance, err error) {
	r := &Instance{Cable: new(Cable), ended: make(chan struct{})}
	open := new(clients)
	c.Kafka = append(c.Kafka, kgo.Dialer(r.Cable.through(dial)), kgo.WithHooks(open))
	if r.App, err = kolk.New(top, c); err != nil {
		return nil, err
	}
	if setUp != nil {
		setUp(r.App)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var result error
	go func() {
		defer close(r.ended)
		result = r.App.Run(ctx)
		r.leftOpen = open.ids()
	}()
	r.Stop = func() error {
		cancel()
		<-r.ended
		return result
	}
	return r, nil
}

// Ended is closed when Run has returned.
func (r *Instance) Ended() <-chan struct{} { return r.ended }

// Failed waits until Run ends by itself, and returns its error.
func (r *Instance) Failed() error {
	r.w.T.Helper()
	select {
	case <-r.ended:
	case <-time.After(10 * time.Minute):
		r.w.T.Fatalf("the application goes on: %+v", r.App.Health())
	}
	return r.Stop()
}

// Started waits until the instance is ready, or returns the error with which Run has ended.
func (r *Instance) Started() error {
	r.w.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	err := r.App.WaitReady(ctx)
	if err != nil && r.App.Health().State == kolk.Failed {
		return r.Stop()
	}
	r.w.OK(err)
	return nil
}

// Ready waits until the instance is ready.
func (r *Instance) Ready() *Instance {
	r.w.T.Helper()
	r.w.OK(r.Started())
	return r
}

// Strict turns an empty Builder into one of NewStrict(0) with DefaultJSON. It is for the cases of a
// test whose other cases use NewUnordered.
func Strict(b *topology.Builder) {
	*b = *topology.NewStrict(0)
	b.DefaultJSON()
}
