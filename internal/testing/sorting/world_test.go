//go:build scenarios

package sorting

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// world is a broker in virtual time.
type world struct{ *apptest.World }

func inWorld(t *testing.T, partitions int32, body func(w world)) {
	t.Helper()
	topics := map[string]int32{"in": partitions, "rows": partitions, "out": 1, "letters": 1}
	apptest.Run(t, topics, func(w *apptest.World) { body(world{w}) })
}

// start runs an instance with an empty disk.
func (w world) start(declare func(*builder)) *apptest.Instance {
	w.T.Helper()
	return w.Start(newBuilder(declare), w.Config("app")).Ready()
}

// record has the moment at which it is sent as its Kafka timestamp.
func record(topic, key string, a amount) *kgo.Record {
	value, _ := json.Marshal(a)
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: value}
}

// produce sends an amount whose event has happened some time ago.
func (w world) produce(topic, key string, n int, ago time.Duration) {
	w.T.Helper()
	r := record(topic, key, amount{N: n, At: time.Now().Add(-ago), ID: key})
	w.OK(w.Client.ProduceSync(context.Background(), r).FirstErr())
}

// expect waits for the whole output, as "key=value".
func (w world) expect(want ...string) {
	w.T.Helper()
	w.Wait(10 * time.Second)
	var got []string
	for _, r := range w.Read("out") {
		got = append(got, string(r.Key)+"="+string(r.Value))
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("the output is %q, want %q", got, want)
	}
}
