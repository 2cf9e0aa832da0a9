//go:build scenarios

package catalog

import "github.com/kolkstreams/kolk/topology"

// With the option inPlace, an operator gets pointers and maps, and its functions change them all.
// The models stay the same: a value that reaches a second call gives a wrong result. Each pair of
// types compiles an operator again, so there are only these two.
const inPlace = "changes in place"

type (
	pointerValue = *structValue
	mapValue     = map[string]uint32
)

func toPointer(v int64) pointerValue { return &structValue{marksOf(v), sumOf(v)} }
func toMap(v int64) mapValue         { return mapValue{"marks": marksOf(v), "sum": sumOf(v)} }

// consume returns a value, and leaves another one in its place.
func consume(p pointerValue) int64 {
	v := valueOf(p.Marks, p.Sum)
	p.Marks = ^p.Marks
	return v
}

// pairInPlace is pair. It writes the result into the left value, and empties the right one.
func pairInPlace(l *pointerValue, r *mapValue) pointerValue {
	var values [2]*int64
	result := new(structValue)
	if l != nil {
		values[0], result = new(consume(*l)), *l
	}
	if r != nil {
		values[1] = new(valueOf((*r)["marks"], (*r)["sum"]))
		clear(*r)
	}
	*result = *toPointer(pair(values[0], values[1]))
	return result
}

func innerInPlace(l pointerValue, r mapValue) pointerValue { return pairInPlace(&l, &r) }
func leftInPlace(l pointerValue, r *mapValue) pointerValue { return pairInPlace(&l, r) }

// inPlaceEntries replace entry.declare.
var inPlaceEntries = map[string]func(s site) any{
	"Stream.Join": func(s site) any {
		return s.pointers().Join(s.id, s.maps(), s.within(), innerInPlace, s.state()...).MapValues(consume)
	},
	"Stream.LeftJoin": func(s site) any {
		return s.pointers().LeftJoin(s.id, s.maps(), s.within(), leftInPlace, s.joining()...).MapValues(consume)
	},
	"Stream.OuterJoin": func(s site) any {
		return s.pointers().OuterJoin(s.id, s.maps(), s.within(), pairInPlace, s.joining()...).MapValues(consume)
	},
	"Table.Join":      func(s site) any { return s.pointerRows().Join(s.mapRows(), innerInPlace).MapValues(consume) },
	"Table.LeftJoin":  func(s site) any { return s.pointerRows().LeftJoin(s.mapRows(), leftInPlace).MapValues(consume) },
	"Table.OuterJoin": func(s site) any { return s.pointerRows().OuterJoin(s.mapRows(), pairInPlace).MapValues(consume) },
}

func (s site) pointers() topology.Stream[string, pointerValue] {
	return s.stream().MapValues(toPointer)
}
func (s site) maps() topology.Stream[string, mapValue] { return s.arg[stream](1).MapValues(toMap) }

func (s site) pointerRows() topology.Table[string, pointerValue] {
	return s.table(0).MapValues(toPointer)
}
func (s site) mapRows() topology.Table[string, mapValue] { return s.table(1).MapValues(toMap) }

// declareNode calls the operator of the node.
func (s site) declareNode() any {
	if s.uses(inPlace) {
		return inPlaceEntries[s.name](s)
	}
	return s.declare(s)
}
