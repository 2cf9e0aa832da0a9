package sqlsink

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// statementsOf returns the number of rows in each statement. A key alone is a tombstone, and "=" has
// no key.
func statementsOf(t testing.TB, pairs ...string) string {
	sink, err := UpsertWith(new(sql.DB), topology.NewTopic("t", serde.String(), serde.String()),
		UpsertConfig{Table: "t", Key: []string{"k"}})
	if err != nil {
		t.Fatal(err)
	}
	b := batch{partition: &partition{member: &member{Sink: sink}}, hasReadTypes: true}
	b.types.columns = make([]columnType, 2)
	b.knownDialect.Store(int32(postgres))
	for _, pair := range pairs {
		r := new(kgo.Record)
		key, value, hasValue := strings.Cut(pair, "=")
		if key != "" {
			r.Key = []byte(key)
		}
		if hasValue {
			r.Value = []byte(value)
		}
		b.records = append(b.records, r)
	}
	var rows []int
	for b.done < len(b.records) {
		args, end, err := b.gather(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		rows, b.done = append(rows, max(len(args)/2, 1)), max(end, b.done+1)
	}
	return fmt.Sprint(rows)
}

func TestStatementEndsWhereItMust(t *testing.T) {
	large := "=" + strings.Repeat("x", maxStatementBytes/3)
	for name, c := range map[string][2]string{
		"a repeated key and a delete": {"a=1 b=1 c=1 d=1 a=2 e=1 b f=1", "[4 2 1 1]"},
		"one key":                     {"a=1 a=2 a=3", "[1 1 1]"},
		"powers of two":               {strings.Join(strings.Split("abcdefghijklmnopqrstuvw", ""), "= ") + "=", "[16 7]"},
		"a failed record":             {"a= b= = c= d=", "[2 1 2]"},
		"large rows":                  {"a" + large + " b" + large + " c" + large + " d" + large, "[2 2]"},
	} {
		if got := statementsOf(t, strings.Fields(c[0])...); got != c[1] {
			t.Errorf("%s: the statements have %s rows, want %s", name, got, c[1])
		}
	}
}

func TestTableThatAlwaysRefusesManyRowsLosesFewTransactions(t *testing.T) {
	var s singles
	lost := 0
	for range 1000 {
		if !s.areDue() {
			lost++
			s.begin()
		}
		s.commit(maxBatch, false)
	}
	if lost != 36 { // after 1, 2, 4, 8 and 16 transactions, and then after each 32
		t.Errorf("%d of 1000 transactions are lost, want 36", lost)
	}
	for range 6 {
		s.commit(maxSingles, true)
	}
	if s.begin(); s.left != maxBatch {
		t.Errorf("after a failure that follows successes, %d records go alone, want %d", s.left, maxBatch)
	}
}

// Each statement is a round trip to the database.
func BenchmarkStatementsForFewKeys(b *testing.B) {
	r, pairs := rand.New(rand.NewPCG(1, 2)), make([]string, maxBatch)
	for i := range pairs {
		pairs[i] = fmt.Sprint(r.IntN(50), "=", i)
	}
	var rows string
	for b.Loop() {
		rows = statementsOf(b, pairs...)
	}
	b.ReportMetric(float64(len(strings.Fields(rows))), "statements/op")
}
