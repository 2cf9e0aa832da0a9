//go:build unix && sink

package sqlsink

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/proxy"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// The backlog has each key once, and then as many updates of random keys. sqlsink.New sends the
// statement of the upsert for each record. The test is not parallel, so it runs alone.
func TestUpsertOfBacklogIsTenTimesAsFastAsAStatementForEachRecord(t *testing.T) {
	const keys, records = 10_000, 20_000
	s := postgreSQL.start(t)
	s.database = postgreSQL
	w, random := newWorld(t, s, 1), rand.New(rand.NewPCG(1, 0))
	var pairs []string
	for i := range records {
		key := i
		if i >= keys {
			key = random.IntN(keys)
		}
		pairs = append(pairs, fmt.Sprintf(`c%d={"Orders": %d, "Cents": %d}`, key, i, random.IntN(1e6)))
	}
	w.send(0, pairs...)

	link := proxy.New(proxy.Link{RoundTrip: 2 * time.Millisecond})
	t.Cleanup(link.Close)
	distant := must(url.Parse(w.url))
	distant.Host = must(link.ListenPlain(distant.Host))
	db, totals := w.open(distant.String()), topology.JSONTopic[total](w.out)

	// The time begins when the sink has joined its group, and has written its first offset.
	measure := func(name string, sink *sqlsink.Sink) time.Duration {
		w.table(name + " (customer text PRIMARY KEY, orders bigint, cents bigint)")
		_, stop := w.startSinks(sink)
		defer stop()
		w.selects("1", "SELECT count(*) FROM kolk_sink_offsets WHERE sink = '"+name+"'")
		began := time.Now()
		w.selects(fmt.Sprint(records), "SELECT next_offset FROM kolk_sink_offsets WHERE sink = '"+name+"'")
		took := time.Since(began)
		t.Logf("%s: %v, %.0f records a second", name, took.Round(time.Millisecond), records/took.Seconds())
		return took
	}
	joined := measure("joined", must(sqlsink.UpsertWith(db, totals,
		sqlsink.UpsertConfig{Table: "joined", Key: []string{"customer"}})))
	single := measure("single", must(sqlsink.New(db, totals, sqlsink.Config[string, total]{Name: "single",
		Statement: "INSERT INTO single VALUES ($1, $2, $3) " +
			"ON CONFLICT (customer) DO UPDATE SET orders = excluded.orders, cents = excluded.cents",
		Args: func(r processor.Record[string, total]) []any { return []any{r.Key, r.Value.Orders, r.Value.Cents} }})))

	w.selects(fmt.Sprint(keys, keys), "SELECT count(*), (SELECT count(*) FROM joined NATURAL JOIN single) FROM joined")
	t.Logf("the upsert is %.1f times as fast", single.Seconds()/joined.Seconds())
	if single < 10*joined {
		t.Error("want at least 10 times")
	}
}
