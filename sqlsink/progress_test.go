package sqlsink

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/instance"
)

func TestLagIsMeasuredOnlyWhileBrokersAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, io.EOF }))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		m, p := newMember(&Sink{name: "copy", topic: "out"}, instance.Config{}, nil), new(progress)
		m.owned.set(0, p)
		has := func(lag int64, isMeasured bool) {
			t.Helper()
			if got := m.state().Partitions[0]; got.Lag != lag || got.IsMeasured != isMeasured {
				t.Errorf("got %+v, want the lag %d, measured: %v", got, lag, isMeasured)
			}
		}
		has(0, false)
		p.sawEnd(5, time.Now(), 2)
		has(3, true)
		m.measure(t.Context(), cl)
		has(3, false)
	})
}
