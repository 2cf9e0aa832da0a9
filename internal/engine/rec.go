package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// Header is one header of a record.
type Header = input.Header

// Record is a raw record of an input partition.
type Record = input.Record

// Rec has the properties of the record that goes through the operators.
type Rec = current.Rec

// Receive is the function that an operator's parent calls for each record.
type Receive[K comparable, V any] func(r *Rec, k K, v V)
