//go:build scenarios

package roundtrips

import (
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLinkPipelinesRequestsAndServesThemInTurn(t *testing.T) {
	apptest.Run(t, nil, func(w *apptest.World) {
		link := apptest.Link{RoundTrip: 40 * time.Millisecond, Write: 10 * time.Millisecond, Serve: time.Millisecond}
		client, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), dialOver(w, link))
		w.OK(err)
		defer client.Close()
		threeAtOnce := func(key kmsg.Key) time.Duration {
			began := time.Now()
			var requests sync.WaitGroup
			for range 3 {
				requests.Go(func() {
					_, err := client.SeedBrokers()[0].Request(w.T.Context(), key.Request())
					if err != nil {
						w.T.Error(err)
					}
				})
			}
			requests.Wait()
			return time.Since(began)
		}
		threeAtOnce(kmsg.Metadata) // connects
		for key, want := range map[kmsg.Key]int64{kmsg.Metadata: 43, kmsg.InitProducerID: 73} {
			got := threeAtOnce(key).Milliseconds()
			if got != want {
				w.T.Errorf("three %s requests took %d ms, want %d", key.Name(), got, want)
			}
		}
	})
}
