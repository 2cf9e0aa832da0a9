package operator

import (
	"fmt"
	"hash/maphash"
	"reflect"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Advise reports a likely mistake in the user's code, in an application or in a test.
func Advise(t *engine.Context, n notice.Notice) {
	usertopic.Notice(t.Env().Context, n)
	if advise := t.Env().Advise; advise != nil {
		advise(n)
	}
}

// Mistake returns the notice for a mistake that only topology.NewUnordered accepts. part is what
// it is about, such as "keys".
func Mistake(n *graph.Node, part, problem, remedy string) notice.Notice {
	return notice.Notice{Kind: notice.Mistake, Node: n.Name, Subject: part + " of " + nameAndPlace(n), Problem: problem,
		Remedy: remedy}
}

// processorUse is a processor, as a pointer, at a node.
type processorUse struct {
	node      *graph.Node
	processor any
}

// openProcessors has the partitions of the open tasks that use each processor.
var openProcessors = struct {
	sync.Mutex
	partitions map[processorUse][]int32
}{partitions: make(map[processorUse][]int32)}

// noticeShared sets a notice if another open task has the same processor. That is no error, because
// a processor may keep nothing of its task.
func noticeShared(t *engine.Context, n *graph.Node, p any) {
	v := reflect.ValueOf(p)
	if v.Kind() != reflect.Pointer || v.IsNil() || v.Type().Elem().Size() == 0 {
		return // all pointers to an empty struct may be equal
	}
	if _, hasInit := v.Type().MethodByName("Init"); !hasInit && len(n.Stores) == 0 {
		return
	}
	use, open := processorUse{n, p}, &openProcessors
	open.Lock()
	isShared := slices.ContainsFunc(open.partitions[use], func(other int32) bool { return other != t.Partition })
	open.partitions[use] = append(open.partitions[use], t.Partition)
	open.Unlock()
	t.OnClose(func() error {
		open.Lock()
		defer open.Unlock()
		i := slices.Index(open.partitions[use], t.Partition)
		open.partitions[use] = slices.Delete(open.partitions[use], i, i+1)
		if len(open.partitions[use]) == 0 {
			delete(open.partitions, use)
		}
		return nil
	})
	if isShared {
		Advise(t, notice.Notice{Kind: notice.SharedProcessor, Node: n.Name,
			Subject: fmt.Sprintf("tasks of processor %s (%s)", n.Label(), n.Place),
			Problem: fmt.Sprintf("they share one %T, so a store or context in its fields may be that of another task", p),
			Remedy:  "create a new processor in each call of the function that you pass to Process or ProcessValues"})
	}
}

// idSample looks for duplicates whose key differs from that of the first record with their id. If
// some meet in one task by chance, others are in different tasks, and pass.
type idSample struct {
	records uint64
	kept    [256]struct{ id, key uint64 } // hashes
	isDone  bool
}

// The sample has the first sampledIDs of every sampleIDsEvery records.
const sampledIDs, sampleIDsEvery = 1 << 12, 1 << 18

var sampleSeed = maphash.MakeSeed()

// takesNext counts a record, and reports whether it is in the sample.
func (s *idSample) takesNext() bool {
	place := s.records % sampleIDsEvery
	s.records++
	if place == 0 {
		clear(s.kept[:]) // an id may have expired meanwhile, and come again with another key
	}
	return place < sampledIDs && !s.isDone
}

func (s *idSample) add(t *engine.Context, n *graph.Node, encodedID []byte, key uint64, isDuplicate bool) {
	id := maphash.Bytes(sampleSeed, encodedID)
	first := &s.kept[id%uint64(len(s.kept))]
	switch {
	case !isDuplicate:
		first.id, first.key = id, key
	case first.id == id && first.key != key:
		s.isDone = true
		Advise(t, notice.Notice{Kind: notice.SplitState, Node: n.Name,
			Subject: fmt.Sprintf("ids of operator %s (%s)", n.Label(), n.Place),
			Problem: "records with the same id have different keys, so duplicates in different partitions pass",
			Remedy:  "call SelectKey with the id before Deduplicate"})
	}
}

// hashOfKey takes the result of IsExact.
func hashOfKey[K comparable](k K, isExact bool) uint64 {
	if isExact {
		return maphash.Comparable(sampleSeed, k)
	}
	return maphash.String(sampleSeed, fmt.Sprint(k))
}
