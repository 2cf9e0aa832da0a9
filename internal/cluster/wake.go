package cluster

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// wakeEvery is how long a client may fail to fetch from a broker for no reason.
const wakeEvery = 5 * time.Second

// waker is a hook that starts the fetch loops of a client again and again.
//
// In franz-go 1.22.4, a loop that begins while partitions are removed can end with the old
// assignment, and miss the signals of the new one. The client then never fetches from that broker
// again. A loop that runs ignores the call.
type waker struct{}

func (waker) OnNewClient(client *kgo.Client) {
	go func() {
		tick := time.NewTicker(wakeEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				client.ResumeFetchPartitions(nil)
			case <-client.Context().Done():
				return
			}
		}
	}()
}
