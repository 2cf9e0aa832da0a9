//go:build scenarios

package backlogs

import (
	"encoding/binary"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Records arrive during each commit. No caller waits, and the queues are small.
func TestRecordsFetchedDuringFailedCommitsCountOnce(t *testing.T) {
	run(t, objectStorage, 4, ms/10, func(j *job) {
		j.config.Memory = 16 << 20
		j.count()
		j.Start(j.b, j.config).Ready()
		sent := 0
		for _, f := range []kfake.Fault{
			{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable, Count: 1},
			{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.ProducerFenced, Count: 1},
			{Keys: []kmsg.Key{kmsg.EndTxn}, Err: kerr.InvalidTxnState, Count: 1},
		} {
			j.Wait(time.Second)
			fault := j.Fake.Fault(f)
			for range 10 {
				j.fill(5*keys, 1000)
				sent += 5
				j.Wait(60 * ms)
			}
			j.Settled("app", "in")
			if fault.Hits() == 0 {
				t.Errorf("no request failed with %v", f.Err)
			}
		}
		counts := make(map[string]uint64)
		for _, r := range j.Read("out") {
			counts[string(r.Key)] = binary.BigEndian.Uint64(r.Value)
		}
		for key := range keys {
			if got := counts[strconv.Itoa(key)]; got != uint64(sent) {
				t.Fatalf("key %d has the count %d, want %d", key, got, sent)
			}
		}
	})
}
