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
// it, a row would count from when the connector sent it, so Build refuses the join. The argument of
// topology.NewStrict must cover the connector's delay.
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
// If the database logs only whole seconds, as MariaDB does, a record can find an update from later
// in the same second. To avoid that, add a column with the precise time of the change, and let
// TimedBy return it if After is not nil. In a test, pass topologytest.MaxIdle for the connector's
// delay. For a global table, write Rows to a topic of your own, and read that.
//
// # Keys
//
// The key type is that of the primary key's only column, or a struct with all its columns. A table
// without a primary key has null keys, so read it with Changes. BINARY(16) is a uuid.UUID or a
// [16]byte. For binary keys of varying length, use binary.handling.mode=hex and a string.
//
// Keys and values may have different converters. Keys may also be from the StringConverter, as
// Struct{id=7} or as the bare value. If the converter writes schemas, a new type of a key column
// moves keys to other partitions, so let the application catch up before that change.
//
// # Columns
//
// The row is a struct with the columns that you need. In all formats, a field reads the column that
// has its name or json tag. Without an exact match, letter case and underscores are ignored. These
// types work with each of the connector's modes for times, decimals and intervals:
//
//	integer, float       any number that holds the value
//	decimal, money       *big.Rat, string, a type with UnmarshalText, a float;
//	                     an integer if there is no fraction
//	date, timestamp      time.Time in UTC; a timestamp without a zone counts as UTC
//	time of day          time.Duration since midnight, in UTC if it has a zone
//	interval             time.Duration; a year is 365.25 days, and a month a twelfth of it
//	boolean, 0 or 1      bool
//	text, enum, UUID     string, or a type with UnmarshalText; the same for an address
//	binary, bits         []byte, an array of its length, or uuid.UUID for 16 bytes;
//	                     string if binary.handling.mode makes it text
//	JSON, hstore         a struct, map, slice or jsontext.Value
//	point, other struct  a struct
//	array                a slice of any of these
//
// A column with NULLs needs a pointer, slice, map or sql.Null type. A nil slice or map comes back
// empty from a store or repartition topic, and a nil jsontext.Value as null, unless the field has
// the tag json:",omitzero". A pointer is also nil if the event lacks its column, with a notice.
//
// A value that does not fit its field fails its record. That includes infinity, NaN, years after
// 9999, and Debezium's placeholder for an unchanged large value. If you skip such a record, a table
// keeps the old row until the next update. With Avro, a field that does not fit the latest schema
// is refused at the start.
//
// Debezium writes BIGINT UNSIGNED as an int64, so values from 2^63 on arrive negative, and fail in
// a uint64. Set bigint.unsigned.handling.mode=precise, or give the field the tag
// debezium:"unsigned". To tag a key, make it a struct with one field.
//
// # JSON without schemas
//
// With schemas.enable=false, times have no unit and decimals no scale, so tags must give them:
//
//	type Order struct {
//		Amount   *big.Rat  `debezium:"scale=2"` // or "text"
//		PlacedAt time.Time `debezium:"micros"`  // or "days", "millis", "nanos"
//	}
//
// The tag of a time depends on the connector's time.precision.mode, and on the column's digits:
//
//	                            date   time(0-3)  timestamp(0-3)  both(4-6)
//	adaptive (PostgreSQL)       days   millis     millis          micros
//	adaptive_time_microseconds  days   micros     millis          micros
//	connect                     days   millis     millis          millis
//	microseconds                days   micros     micros          micros
//	nanoseconds                 days   nanos      nanos           nanos
//
// The modes isostring and structured need no tag, nor do times with a zone. An interval needs
// micros.
//
// With decimal.handling.mode=precise, the default, NUMERIC(p,N) needs scale=N, unless the converter
// has decimal.format=NUMERIC. A plain NUMERIC needs no tag. The mode string needs the tag text,
// because "1234" is also valid base64, and the mode double needs none. A string without a tag gets
// the text as it comes, and a []byte expects base64.
//
// A tag holds for the whole topic. If a column's scale or precision may change, use schemas, which
// override tags.
//
// # Flat rows
//
// Rows also reads flat rows, as the transformation ExtractNewRecordState and other connectors write
// them. Changes needs the transformation's add.fields=op, and its delete.tombstone.handling.mode
// rewrite or rewrite-with-tombstone. Change.Time needs add.fields=source.ts_ms. Leave
// add.fields.prefix at "__", and do not rename __deleted. Change.Before is nil for an update.
//
// # The connector
//
// By default, Debezium leaves truncates out, and its converters write a column's default in place
// of NULL. kolk can detect neither. So set skipped.operations=none before the first snapshot, and
// for JSON value.converter.replace.null.with.default=false. docs/cdc.md has the other settings.
//
// Where the database cannot log unchanged large values, use Debezium's
// ReselectColumnsPostProcessor. Apicurio's converters need apicurio.registry.as-confluent=true,
// apicurio.registry.use-id=contentId and apicurio.registry.headers.enabled=false, for keys and for
// values.
//
// This package is tested with Debezium 3.7 on PostgreSQL and MariaDB, and with Apicurio's Avro
// converter. It does not read MongoDB's events, Protobuf, the JSON Schema converter, or keys of the
// LongConverter.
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
//
// A changed primary key gives nil, and then the row under its new key. Rows always sets
// topology.FillTime, because a tombstone has no database time. ToTable stores the rows as JSON,
// unless WithValue precedes it.
//
// Debezium's keys can contain the name of their table, so two of its topics are not co-partitioned.
// kolk therefore repartitions the rows before a table, join or aggregation, and the topics may
// differ in format and partition count. Add Repartition yourself only where Rows is the stream side
// of JoinTable, JoinTableWithin, JoinAsOf or their left joins.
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
//
// A changed primary key gives a Delete and an Insert, and a Truncate has a null key. If a flat row
// fails here, Rows of the same topic misses it too. FillTime and repartitioning are as for Rows.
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
