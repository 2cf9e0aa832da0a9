//go:build scenarios

package apptest

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/topology"
)

// unsentBytes is a hook that keeps the most bytes that have waited for the broker.
type unsentBytes struct{ now, most atomic.Int64 }

func (u *unsentBytes) OnProduceRecordBuffered(r *kgo.Record) {
	u.most.Store(max(u.most.Load(), u.now.Add(int64(len(r.Value)))))
}

func (u *unsentBytes) OnProduceRecordUnbuffered(r *kgo.Record, _ error) {
	u.now.Add(-int64(len(r.Value)))
}

func TestSmallContainerLimitsBuffersAndHasANotice(t *testing.T) {
	t.Setenv(container.LimitEnv, fmt.Sprint(32<<20))
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.SendN(100, func(int) *kgo.Record { return &kgo.Record{Topic: "words", Key: []byte("a"), Value: []byte("x")} })
		w.Slow(kmsg.Produce, 10*time.Millisecond)
		var fetch atomic.Int32
		w.Fake.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			fetch.Store(r.(*kmsg.FetchRequest).MaxBytes)
			return nil, nil, false
		})
		b, c, unsent := topology.NewUnordered(), w.Config("app"), new(unsentBytes)
		b.Stream(words).MapValues(func(v string) string { return strings.Repeat(v, 100_000) }).To(texts)
		c.Kafka = []kgo.Opt{kgo.WithHooks(unsent)}
		r := w.Start(b, c).Ready()
		w.Settled("app", "words")
		if n := unsent.most.Load(); n == 0 || n > 3<<20 || fetch.Load() > 256<<10 {
			t.Errorf("%d bytes were unsent, and a fetch may take %d", n, fetch.Load())
		}
		if n := len(w.Read("texts")); n != 100 {
			t.Errorf("%d results, want 100", n)
		}
		if got := fmt.Sprint(r.App.Health().Notices); !strings.Contains(got, "raise the limit to 48 MiB") {
			t.Errorf("notices: %s", got)
		}
	})
}
