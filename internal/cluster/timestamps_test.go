//go:build scenarios

package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A producer that writes microseconds gives times after the year 2262, whose nanoseconds do not fit
// into an int64. If they wrapped around, MaxAhead could not tell that they are wrong.
func TestTimestampInMicrosecondsIsReadAsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := openVirtual(t)
		written := time.Now().UnixMicro()
		must(t, c.Client.ProduceSync(t.Context(), &kgo.Record{Topic: "words", Timestamp: time.UnixMilli(written)}).FirstErr())
		consumer, err := kgo.NewClient(append(c.Options("reader"), kgo.ConsumeTopics("words"))...)
		must(t, err)
		defer consumer.Close()
		if got := consumer.PollFetches(t.Context()).Records()[0].Timestamp.UnixMilli(); got != written {
			t.Errorf("the timestamp %d is read as %d", written, got)
		}
	})
}
