//go:build drills

package drills

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	_ "github.com/mattn/go-sqlite3"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// schema has the shop's table. The triggers show a record that an upsert has written twice.
const schema = `
	CREATE TABLE hourly (customer TEXT, hour TIMESTAMP, cents INTEGER, PRIMARY KEY (customer, hour));
	CREATE TABLE writes AS SELECT 0 AS n;
	CREATE TRIGGER inserts AFTER INSERT ON hourly BEGIN UPDATE writes SET n = n + 1; END;
	CREATE TRIGGER updates AFTER UPDATE ON hourly BEGIN UPDATE writes SET n = n + 1; END`

func (d *drill) outputs() []string {
	return []string{d.topic("totals"), d.topic("hourly"), d.topic("best"), d.topic("abandoned"), d.topic("risks")}
}

// read reads all outputs to their ends, and returns the number of their records.
func (d *drill) read() int {
	ctx, cancel := context.WithTimeout(d.Context(), patience)
	defer cancel()
	ends, err := d.adm.ListEndOffsets(ctx, d.outputs()...)
	d.ok(errors.Join(err, ends.Error()))
	ends.Each(func(end kadm.ListedOffset) {
		isRead := func() bool { return d.positions[fmt.Sprint(end.Topic, end.Partition)] >= end.Offset }
		d.ok(kafka.Poll(ctx, d.client, isRead, func(r *kgo.Record) {
			d.positions[fmt.Sprint(r.Topic, r.Partition)] = r.Offset + 1
			if !r.Attrs.IsControl() {
				d.output = append(d.output, r)
				d.counts[r.Topic]++
			}
		}))
	})
	return len(d.output)
}

// sent decodes the outputs that were read. Only a total may have come more than once.
func (d *drill) sent() results {
	d.Helper()
	got := newResults()
	for _, r := range d.output {
		switch key := string(r.Key); r.Topic {
		case d.topic("totals"):
			if delete(got.totals, key); r.Value != nil {
				got.totals[key] = valueOf[total](d, r)
			}
		case d.topic("hourly"):
			putOnce(d, r, got.hourly, hourOf(r.Key), valueOf[int64](d, r))
		case d.topic("best"):
			var best [3]spender
			list := valueOf[[]spender](d, r)
			d.ok(unless(copy(best[:], list) == len(list), "the ranking %s is too long", r.Value))
			putOnce(d, r, got.best, hourOf(r.Key), best)
		case d.topic("abandoned"):
			putOnce(d, r, got.abandoned, key, timeOut{valueOf[int64](d, r), r.Timestamp.UTC()})
		case d.topic("risks"):
			v := valueOf[struct {
				ID   string
				Risk int64
			}](d, r)
			putOnce(d, r, got.risks, rating{key, v.ID}, v.Risk)
		}
	}
	return got
}

func valueOf[V any](d *drill, r *kgo.Record) (v V) {
	if err := json.Unmarshal(r.Value, &v); err != nil {
		d.Fatalf("%s has %q for %q: %v", r.Topic, r.Value, r.Key, err)
	}
	return v
}

func putOnce[K comparable, V any](d *drill, r *kgo.Record, m map[K]V, k K, v V) {
	if first, ok := m[k]; ok {
		d.Fatalf("%s has %v twice: %v and %v", r.Topic, k, first, v)
	}
	m[k] = v
}

// hourOf decodes a key that ends with the start of its window.
func hourOf(key []byte) hour {
	n := len(key) - 8
	return hour{string(key[:n]), time.UnixMilli(int64(binary.BigEndian.Uint64(key[n:]))).UTC()}
}

// compare judges all outputs and the database by the batch.
func (d *drill) compare() error {
	d.Helper()
	d.read()
	got, writes := d.sent(), 0
	rows, err := d.db.QueryContext(d.Context(), "SELECT customer, hour, cents, n FROM hourly, writes")
	d.ok(err)
	defer rows.Close()
	for rows.Next() {
		var h hour
		var cents int64
		d.ok(rows.Scan(&h.key, &h.start, &cents, &writes))
		got.table[hour{h.key, h.start.UTC()}] = cents
	}
	d.ok(rows.Err())
	records := d.counts[d.topic("hourly")]
	return errors.Join(got.differences(d.batch()),
		unless(writes == records, "the sink has written %d times for %d records", writes, records))
}

// settle waits until the outputs equal the batch.
func (d *drill) settle() {
	d.Helper()
	d.until(d.compare)
}
