//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

type onNewClient func(*kgo.Client)

func (f onNewClient) OnNewClient(c *kgo.Client) { f(c) }

// Once the group's client exists, tasks may run and WaitReady may return, however slow Run is.
func TestAppTakesRequestsBeforeItCanBeReady(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		var app *kolk.App
		c, sent := w.Config("app"), make(chan error, 1)
		c.Kafka = append(c.Kafka, kgo.WithHooks(onNewClient(func(cl *kgo.Client) {
			if cl.OptValue(kgo.ConsumerGroup) == "app" {
				_, err := app.Send(w.T.Context(), words, "k", "a")
				sent <- err
			}
		})))
		r, err := Launch(jsonBuild(t, appending(jsonText)), c, w.dial, func(a *kolk.App) { app = a })
		w.OK(err)
		defer func() { w.OK(r.Stop()) }()
		select {
		case err := <-sent:
			w.OK(err)
		case <-r.Ended():
			w.T.Fatal("Run has ended before it joined the group")
		}
		w.Settled("app", "words")
		w.wantAppended("k:a")
	})
}

// hookedSerde calls a function whenever it is bound.
type hookedSerde struct {
	serde.Serde[string]
	onBind func(context.Context)
}

func (s *hookedSerde) Bind(ctx context.Context, _ serde.Target) (serde.Serde[string], error) {
	s.onBind(ctx)
	return s.Serde, nil
}

func TestQueryDuringWhichTheAppStopsSaysSo(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		type stops struct{}
		key := &hookedSerde{serde.String(), func(ctx context.Context) {
			if r, ok := ctx.Value(stops{}).(*Instance); ok {
				w.OK(r.Stop())
			}
		}}
		b := topology.NewUnordered()
		counts := b.Stream(words).WithKey(key).Repartition("r").GroupByKey().Count("n", store.FiniteKeys(10))
		r := w.Start(b, w.Config("app")).Ready()
		_, _, err := r.App.Store(counts.Store()).Get(context.WithValue(w.T.Context(), stops{}, r), "k")
		if !errors.Is(err, kolk.ErrClosed) {
			w.T.Errorf("got %v, want ErrClosed", err)
		}
	})
}
