//go:build scenarios

package callers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

func twoHops(b *topology.Builder) table {
	return b.Stream(in).Repartition("one").Repartition("two").ToTable("rows", many).Store()
}

func TestStopAnswersEachCallerWhoseRecordItHasTaken(t *testing.T) {
	for _, instances := range []int{1, 2} {
		inWorld(t, topics{"in": 2}, twoHops, func(w *world) {
			var a *apptest.Instance
			for range instances {
				a = w.start()
			}
			w.Wait(15 * time.Second)
			w.Slow(kmsg.EndTxn, 50*time.Millisecond)
			var handlers sync.WaitGroup
			for i := range 3 {
				handlers.Go(func() {
					for n := 0; ; n++ {
						key := fmt.Sprint(i, "/", n)
						token, err := a.App.Send(w.T.Context(), in, key, "v")
						if err != nil {
							if !errors.Is(err, kolk.ErrClosed) || !says(err, "retry on another instance") {
								t.Errorf("during the stop: %v", err)
							}
							return
						}
						<-time.After(time.Duration(i) * 30 * time.Millisecond)
						w.expect(a, token, key, "v")
					}
				})
			}
			w.Wait(10 * time.Millisecond)
			w.OK(a.Stop())
			handlers.Wait()
		})
	}
}

func TestReadNamesThePauseAndDoesNotBlockAStop(t *testing.T) {
	inWorld(t, topics{"in": 1}, oneTable, func(w *world) {
		a, config := w.start(), w.Config("app")
		config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		commandtest.Run(w.T, &verbs.Env{Service: verbs.Service{Config: config,
			Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder().Build() }}},
			0, "pause --reason repair --execute")
		token := w.send(a, in, "k", "v")
		_, err := w.get(a, w.rows, token, "k")
		if !errors.Is(err, context.DeadlineExceeded) || !says(err, "is paused") || !says(err, "repair") {
			t.Errorf("during the pause: %v", err)
		}
		stopped := make(chan error)
		go func() { stopped <- a.Stop() }()
		_, err = w.get(a, w.rows, token, "k")
		if !errors.Is(err, kolk.ErrClosed) || !says(err, "retry on another instance") {
			t.Errorf("during the stop: %v", err)
		}
		w.OK(<-stopped)
	})
}
