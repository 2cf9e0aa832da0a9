// Package debezium reads the change events of a database table, as Debezium writes them to Kafka.
//
// JSON or Avro describes the topic. Rows or Changes reads it:
//
//	var orders = debezium.JSON[int64, Order]("shop.public.orders")
//
//	table := debezium.Rows(b, orders).ToTable("orders", store.FiniteKeys(10_000_000))
//	changes := debezium.Changes(b, orders)
//
// If a stream looks up the table, give the topic the time of each change in the database. Without
// it, a row would count from when the connector sent it, so topology.NewStrict refuses the join.
// The argument of NewStrict must cover the connector's delay.
//
//	timed := orders.TimedBy(func(_ int64, c debezium.Change[Order]) time.Time { return c.Time })
//
// JoinTable finds the row of a record's time only if the stream's partitions are in order. If they
// are not, even by a little, write the changes to a topic of your own, and join with its history.
// The wait must be a little longer than the connector's delay:
//
//	versions := topology.NewTopic("order-versions", serde.Int64(), serde.JSON[Order]())
//	debezium.Changes(b, timed).MapValues(func(c debezium.Change[Order]) Order {
//		if c.After == nil {
//			return Order{IsDeleted: true} // the function of the join must check for this
//		}
//		return *c.After
//	}).To(versions)
//	history := b.VersionedTable("orders", versions, store.FiniteKeys(10_000_000), 30*24*time.Hour)
//	payments.JoinAsOf(history, f, topology.WaitFor("waiting", 5*time.Second))
//
// The key is a struct with all columns of the primary key, or the value of its only column. The row
// is a struct with the columns that you need. In all formats, a field reads the column that has its
// name or json tag. Without an exact match, letter case and underscores are ignored.
//
// Dates and timestamps are a time.Time, times of day and intervals a time.Duration. Decimals are a
// *big.Rat, a string or a number. A column with NULLs needs a pointer. JSON without schemas has no
// units and scales, so tags must give them:
//
//	type Order struct {
//		Amount   *big.Rat  `debezium:"scale=2"` // or "text"
//		PlacedAt time.Time `debezium:"micros"`  // or "days", "millis", "nanos"
//	}
//
// Rows also reads flat rows, as the transformation ExtractNewRecordState and other connectors write
// them. docs/cdc.md has all types, and the settings that the connector needs.
package debezium

import (
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/cdc"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// Op says what happened in the database.
type Op string

// The operations. A change of the primary key is a Delete and an Insert.
const (
	Snapshot Op = "r" // the row was there when the connector read the whole table
	Insert   Op = "c"
	Update   Op = "u"
	Delete   Op = "d"
	Truncate Op = "t" // all rows were deleted; the record has a null key
)

// Change is a change event. The zero Change is a tombstone, which only a TimedBy function sees.
type Change[Row any] struct {
	// Op is none of the constants for a flat row without __op and __deleted, which only Rows reads.
	Op Op `json:"op"`
	// Before is the old row, or nil if the event has none that fits Row. With PostgreSQL, use it
	// only if the table has REPLICA IDENTITY FULL. Otherwise a Delete has made-up values.
	Before *Row `json:"before"`
	// After is the new row. It is nil for Delete and Truncate.
	After *Row `json:"after"`
	// Time is when the database made the change, or when the snapshot was taken. It is zero for
	// a flat row without __source_ts_ms.
	Time time.Time `json:"time"`
}

// JSON describes a topic that Connect's JsonConverter writes, with or without schemas. Its keys
// may also be from the StringConverter.
//
// The topic cannot be a sink. Tests can send to it with topologytest or Topic.Record, which write a
// form that only this package reads.
func JSON[K comparable, Row any](topic string) topology.Topic[K, Change[Row]] {
	return topology.NewTopic[K, Change[Row]](topic, events[K]{}, values[Row]{})
}

// Avro is like JSON, for a topic whose keys, values or both an AvroConverter writes.
func Avro[K comparable, Row any](topic string, reg *registry.Registry) topology.Topic[K, Change[Row]] {
	return topology.NewTopic[K, Change[Row]](topic, events[K]{isAvro: true, reg: reg},
		values[Row]{events[Change[Row]]{isAvro: true, reg: reg}})
}

// Rows reads the new row of each event, and nil for a delete or a tombstone. ToTable makes a copy
// of the database table of them. A truncate is a failed record, because it does not name its rows.
func Rows[K comparable, Row any](
	b *topology.Builder, t topology.Topic[K, Change[Row]], opts ...topology.SourceOption,
) topology.Stream[K, *Row] {
	var onError []topology.TryOption
	for _, o := range opts {
		_, isName := o.(topology.NodeOption)
		if policy, ok := o.(topology.TryOption); ok && !isName {
			onError = append(onError, policy)
		}
	}
	return source(b, t, opts).TryMapValues(func(c Change[Row]) (*Row, error) {
		if c.Op == Truncate {
			return nil, fmt.Errorf("the database table of topic %s was truncated, and the event does not name its rows: "+
				"write a tombstone to the topic for each key that is gone, and skip this record", t.Name())
		}
		return c.After, nil
	}, onError...).WithValue(serde.JSON[*Row]())
}

// Changes reads the events. It leaves out tombstones, which only repeat a Delete. A flat row is a
// failed record unless it has __op and __deleted: without them, a delete may be only a tombstone.
func Changes[K comparable, Row any](
	b *topology.Builder, t topology.Topic[K, Change[Row]], opts ...topology.SourceOption,
) topology.Stream[K, Change[Row]] {
	return source(b, t, append([]topology.SourceOption{needsOp[Row]{}}, opts...)).
		FilterValues(func(c Change[Row]) bool { return c.Op != "" }).
		WithValue(serde.JSON[Change[Row]]())
}

// needsOp is an option of a source. The serde cannot refuse the row, because it does not know who
// reads the topic. A node that can fail would renumber the nodes of existing programs.
type needsOp[Row any] struct{ topology.SourceOption }

var errNoOp = errors.New("the flat row does not say what happened, so Changes would miss deletes: read it with Rows, " +
	"or give ExtractNewRecordState add.fields=op and delete.tombstone.handling.mode=rewrite-with-tombstone")

func (needsOp[Row]) CheckValue(v any) error {
	if v.(*Change[Row]).Op == cdc.Flat {
		return errNoOp
	}
	return nil
}

// source marks the keys as changed, so that they are repartitioned before they reach state. The
// bytes of Debezium's keys name their table, so equal keys of two tables are not co-partitioned.
func source[K comparable, V any](
	b *topology.Builder, t topology.Topic[K, V], opts []topology.SourceOption,
) topology.Stream[K, V] {
	key, ok := serde.Builtin[K]()
	if !ok {
		key = serde.JSON[K]()
	}
	// TimedBy finds no time in a tombstone, which must still delete its row.
	return b.Stream(t, append([]topology.SourceOption{topology.FillTime()}, opts...)...).
		MapRecord(func(r processor.Record[K, V]) processor.Record[K, V] { return r }).
		WithKey(key)
}
