//go:build scenarios

package onelog

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A commit marker has the broker's time, which is later than that of the records after it.
func TestCatchUpReadsRowsAfterACommitMarker(t *testing.T) {
	declare := func(b *topology.Builder) { numbers(b.Stream(in).JoinTable(b.Table("rows", rows, few), rowOf)) }
	inWorld(t, 1, func(w *world) {
		producer, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.TransactionalID("import"))
		w.OK(err)
		defer producer.Close()
		commit := func(to topic, key string, n int64, age time.Duration) {
			r := record(to, event{ID: key, N: n, At: w.at(-age)})
			r.Timestamp = w.at(-age)
			w.OK(producer.BeginTransaction())
			w.OK(producer.ProduceSync(w.T.Context(), r).FirstErr())
			w.OK(producer.EndTransaction(w.T.Context(), kgo.TryCommit))
		}
		stays, moves := keyIn("k", 0, 2), keyIn("k", 1, 2)
		commit(rows, stays, 1, 5*hour)
		r := w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		commit(rows, stays, 2, 4*hour)
		commit(in, stays, 0, 3*hour)
		commit(in, moves, 0, 2*hour)
		commit(in, stays, 0, hour) // after the backlog, so it stays unread
		w.growTopics(2, "in", "rows")
		w.verb(0, declare, "savepoint catch-up --execute")
		w.expect(stays + "=2")
	})
}
