package inflight

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// scene has two operators: the results of ordered go to a store, and those of plain do not. Each
// has a call in flight, the left input has a record, and the task has taken 5.
type scene struct {
	*world
	ordered, plain *fakeCaller
	isNewest       bool
	timerBefore    string // the node that has a timer of the wall clock upstream
}

func newScene(t *testing.T) *scene {
	s := &scene{world: newWorld(t), timerBefore: "ordered"}
	ordered, plain := s.node("ordered", s.left), s.node("plain", s.left)
	s.writer("a", ordered, s.right)
	_, s.plain = s.register(plain)
	_, s.ordered = s.register(ordered)
	s.ordered.records, s.plain.records = []waiting{{}}, []waiting{{}}
	s.fetch(0, nil)
	return s
}

func TestARecordWaitsForTheCallsThatItWouldOvertakeInState(t *testing.T) {
	s := newScene(t)
	s.fetch(1, nil)
	equal(t, "a record that passes the calls", s.Turns().MustRecordWait(0, false, 5), false)
	equal(t, "a rival", s.Turns().MustRecordWait(1, true, 5), true)
	s.ordered.isStuck = true
	equal(t, "a rival in an outage", s.Turns().MustRecordWait(1, true, 5), true)
	s.ordered.records = nil
	equal(t, "a rival after the calls", s.Turns().MustRecordWait(1, true, 5), false)
}

func TestARecordForASharedTopicWaitsOnlyForTheCallsOfItsKey(t *testing.T) {
	for name, c := range map[string]struct {
		input int
		key   []byte
		want  bool
	}{
		"the same key":      {1, []byte("a"), true},
		"an empty key":      {1, []byte{}, true},
		"another key":       {1, []byte("b"), false},
		"a null key":        {1, nil, false},
		"through the calls": {0, []byte("a"), false},
	} {
		w := newWorld(t)
		n := w.node("call", w.left)
		w.sink("out", false, n)
		w.sink("out", false, w.right)
		_, caller := w.register(n)
		caller.records = []waiting{{key: "a"}, {key: ""}}
		w.fetch(c.input, c.key)
		equal(t, name, w.Turns().MustRecordWait(c.input, false, 5), c.want)
	}
}

func TestARecordLeavesOneTurnToAWaitingClock(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*scene)
		want   bool
	}{
		"a record had the last turn":  {func(*scene) {}, true},
		"timers had a turn since":     {func(s *scene) { s.Turns().NoteWallTimers(5) }, true},
		"the clock had the last turn": {func(s *scene) { s.Turns().NoteAdvance(5) }, false},
		"the clock no longer waits":   {func(s *scene) { s.Turns().SetClockWaiting(false) }, false},
		"the record is the newest":    {func(s *scene) { s.isNewest = true }, false},
		"state lacks no result":       {func(s *scene) { s.ordered.records = nil }, false},
		"the calls for state stick":   {func(s *scene) { s.ordered.isStuck = true }, false},
		"only the other calls stick":  {func(s *scene) { s.plain.isStuck = true }, true},
	} {
		s := newScene(t)
		s.Turns().SetClockWaiting(true)
		s.Turns().NoteAdvance(4)
		c.change(s)
		equal(t, name, s.Turns().MustRecordWait(0, s.isNewest, 5), c.want)
	}
}

func (s *scene) mustTimersWait() bool {
	return s.Turns().MustWallTimersWait(5, func(n *graph.Node) bool { return n.Name == s.timerBefore })
}

func TestWallTimersLeaveOneTurnToARecordThatCanSoonUseIt(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*scene)
		want   bool
	}{
		"the timers had the last turn":   {func(*scene) {}, true},
		"a record had the last turn":     {func(s *scene) { s.Turns().NoteWallTimers(4) }, false},
		"no record waits":                {func(s *scene) { s.Turns().SetRecordWaiting(false) }, false},
		"no timer begins calls":          {func(s *scene) { s.timerBefore = "" }, false},
		"their calls feed no state":      {func(s *scene) { s.timerBefore = "plain" }, false},
		"their calls stick":              {func(s *scene) { s.ordered.isStuck = true }, false},
		"only other calls are in flight": {func(s *scene) { s.ordered.records = nil }, false},
		"all calls have just ended":      {func(s *scene) { s.ordered.records, s.plain.records = nil, nil }, true},
		"calls without state have ended": {func(s *scene) {
			s.ordered.records, s.plain.records, s.timerBefore = nil, nil, "plain"
		}, false},
	} {
		s := newScene(t)
		s.Turns().SetRecordWaiting(true)
		s.Turns().NoteWallTimers(5)
		c.change(s)
		equal(t, name, s.mustTimersWait(), c.want)
	}
}

func TestWallTimersLetAFullOperatorMakeRoomForARecord(t *testing.T) {
	for name, c := range map[string]struct {
		change            func(*scene)
		hasRoom, mustWait bool
	}{
		"full":                 {func(*scene) {}, false, true},
		"full in an outage":    {func(s *scene) { s.plain.isStuck = true }, false, false},
		"full without records": {func(s *scene) { s.queues.Rollback() }, false, false},
		"another one is full":  {func(s *scene) { s.plain.isFull, s.ordered.isFull = false, true }, false, false},
		"none is full":         {func(s *scene) { s.plain.isFull, s.timerBefore = false, "ordered" }, true, false},
	} {
		s := newScene(t)
		s.plain.isFull, s.timerBefore = true, "plain"
		s.Turns().NoteWallTimers(5)
		s.Turns().HasRoom() // the next call must forget what this one has found
		c.change(s)
		equal(t, name+", has room", s.Turns().HasRoom(), c.hasRoom)
		equal(t, name+", timers wait", s.mustTimersWait(), c.mustWait)
	}
}
