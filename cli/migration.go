package cli

import (
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/serde"
)

// Migration is a function that `savepoint restore` applies to the rows of one store, to convert
// their values or to move them to other partitions. ConvertValues, PlaceByKey and PlaceRows make
// one. Declare it in Service.Migrations. The function also gets earlier values of a row, and gets
// each value more than once.
type Migration struct{ f migrate.Func }

// ConvertValues gives a store values of another type or serde. old is the serde that has written
// the rows. It is applied only if the restore has the flag --convert with the name of the store.
// The store must keep its name and its store.Version.
func ConvertValues[Old, New any](store string, old serde.Serde[Old], convert func(Old) (New, error)) Migration {
	return Migration{migrate.Func{Store: store, Old: old, Convert: convert}}
}

// PlaceByKey says where the rows of a processor's store go when there are more partitions.
// recordKey returns the key of the input records for which the processor uses a row. For maps,
// lists and timers, all elements of a key stay together, and recordKey gets the key and a zero
// value.
func PlaceByKey[K, V, R any](store string, recordKey func(key K, value V) R) Migration {
	return Migration{migrate.Func{Store: store, Key: recordKey}}
}

// PlaceRows is like PlaceByKey, but the function returns the row's new partition, from 0 to n-1.
// That number modulo the old partition count must be the row's old partition. Return -1 to copy the
// row to all partitions for which that holds. For the buffers of operators, such as joins, value is
// the zero value.
func PlaceRows[K, V any](store string, partition func(key K, value V, n int) int) Migration {
	return Migration{migrate.Func{Store: store, Partition: partition}}
}

func funcsOf(all []Migration) (out []migrate.Func) {
	for _, m := range all {
		out = append(out, m.f)
	}
	return out
}
