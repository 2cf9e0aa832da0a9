package progress

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	logorder "github.com/kolkstreams/kolk/internal/engine/order"
)

// Frontier finds the least place that is still in flight to sorted topics: see package order. It is
// the least committed place of the partitions upstream that have unread records. It ignores holds,
// so that no record waits for a clock.
//
// Like a Barrier, it counts only the records that the sources had at its first survey. Of many
// sparse partitions, one always has a new record and an old place.
type Frontier struct {
	// ends has, by source node, the survey up to whose ends the partitions must be read. For a
	// repartition topic, it is the first one after all upstream has been read that far.
	ends map[*graph.Node]*Survey
	// HasWaits is set if records upstream wait for MaxIdle, so that those ends come late.
	HasWaits bool
	steps    map[*graph.Node]*step
}

// step takes the frontier past a repartition topic whose writers are not done. It keeps the ends of
// one survey until they are read, since the newest ones always have a new record somewhere.
type step struct {
	survey   *Survey
	upstream Mark // by that survey: all earlier records are before its ends
	reached  Mark
}

// At returns the frontier of a sorted topic by a new survey, or Never. isFinal is set if no later
// survey can move it. While waitsForSources is set, a source at its end counts as unread.
func (f *Frontier) At(s *Survey, topic *graph.Node, waitsForSources bool) (m Mark, isFinal bool) {
	m, isFinal = Mark{At: Never}, true
	for _, sink := range s.plan.flow.Before[topic] {
		for _, n := range s.plan.sinks[sink].Inputs {
			own, isRead := f.ofInput(s, n, waitsForSources)
			m.lower(own.At, own.By)
			isFinal = isFinal && isRead
		}
	}
	return m, isFinal
}

// ofInput returns the least place that the tasks of an input may still take.
func (f *Frontier) ofInput(s *Survey, n *graph.Node, waitsForSources bool) (m Mark, isFinal bool) {
	in, places := s.plan.flow.Input[n], s.places[n]
	m, isFinal = Mark{At: Never}, true
	switch {
	case in.Repartition && !in.IsSorted: // its records have no places
		return m, true
	case places == nil: // its topic is not known yet
		return Mark{At: logorder.Beginning}, false
	case in.Repartition:
		m, isFinal = f.At(s, n, waitsForSources)
	case waitsForSources:
		return places.least, places.least.At == Never
	}
	if isFinal && f.ends[n] == nil {
		if f.ends == nil {
			f.ends = make(map[*graph.Node]*Survey)
		}
		f.ends[n] = s
	}
	first := cmp.Or(f.ends[n], s)
	m.lower(first.places[n].delayed.At, first.places[n].delayed.By)
	// After a start, the delay of a producer shows only once its first records are committed.
	m.lower(places.delayed.At, places.delayed.By)
	own, isRead := places.unreadIn(first, m)
	if f.HasWaits && !isFinal {
		own = f.stepOn(n, s, m, own)
	}
	return own, isFinal && isRead
}

// stepOn returns the frontier behind a repartition topic. The survey gives upstream for its
// writers, and own for the topic.
func (f *Frontier) stepOn(n *graph.Node, s *Survey, upstream, own Mark) Mark {
	x := f.steps[n]
	if x == nil {
		if f.steps == nil {
			f.steps = make(map[*graph.Node]*step)
		}
		x = &step{s, upstream, own}
		f.steps[n] = x
	}
	if m, _ := s.places[n].unreadIn(x.survey, x.upstream); m.At > x.reached.At {
		x.reached = m
	}
	if x.reached.At >= x.upstream.At {
		x.survey, x.upstream = s, upstream
	}
	if own.At < x.reached.At {
		return x.reached
	}
	return own
}

// unreadIn lowers a mark to the least place that is unread before the ends of a survey.
func (x *places) unreadIn(s *Survey, m Mark) (_ Mark, isRead bool) {
	isRead = true
	for _, p := range x.unread {
		end, ok := s.End(p.TopicPartition)
		if !ok {
			end = Never
		}
		if max(p.Next, 0) >= end {
			continue
		}
		m.lower(p.placeBefore(end), Cause{TopicPartition: p.TopicPartition})
		isRead = false
		if m.At <= p.place { // the other partitions are no earlier
			break
		}
	}
	return m, isRead
}

// places sums up the partitions of an input for frontiers. Those that a pause ends do not count.
type places struct {
	unread  []placed // by place
	least   Mark     // also of those at their ends
	delayed Mark     // the least time that a busy producer may have yet to deliver
	latest  int64    // the latest place that was taken
}

// placed is a partition with the least time that its next place can have.
type placed struct {
	*Partition
	place int64
}

// placeBefore returns the least time that the unread records before an offset can have. Those of a
// sorted topic may wait for MaxIdle, long after its last place.
func (p placed) placeBefore(end int64) int64 {
	marks := p.Meta.Marked().Order
	if end <= marks.LeastEnd.Or(-1) {
		return max(p.place, marks.Least.Or(p.place))
	}
	return p.place
}

func placesOf(partitions []*Partition) *places {
	x := &places{least: Mark{At: Never}, delayed: Mark{At: Never}, latest: logorder.Beginning}
	for _, p := range partitions {
		last, next := p.committedPlaces()
		x.latest = max(x.latest, last)
		if max(p.Next, 0) >= p.Limit || p.Input.Pattern != nil {
			continue
		}
		by := Cause{TopicPartition: p.TopicPartition}
		x.least.lower(next, by)
		x.delayed.lower(max(p.most, next), by)
		if p.End < 0 || max(p.Next, 0) < p.End {
			x.unread = append(x.unread, placed{p, next})
		}
	}
	slices.SortFunc(x.unread, func(a, b placed) int { return cmp.Compare(a.place, b.place) })
	return x
}

func (p *Partition) committedPlaces() (last, next int64) {
	marks := p.Meta.Marked().Order
	last, ok := marks.Place.Get()
	if !ok { // its task has not committed with ordering yet
		return logorder.Beginning, logorder.Beginning
	}
	return last, max(marks.NextPlace.Or(last)-p.Input.Disorder, logorder.Beginning)
}

func (s *Survey) findPlaces() {
	s.places = make(map[*graph.Node]*places)
	for n, partitions := range s.byInput {
		s.places[n] = placesOf(partitions)
	}
}

// Hold returns the time of the oldest result that timers upstream of a sorted topic may yet send
// after the survey's ends, or Never. It is -1 if other results may come out of order too.
func (s *Survey) Hold(in *graph.Input) int64 {
	if in.Delay == graph.AnyDelay {
		return -1
	}
	hasHold := func(n *graph.Node) bool {
		sink := s.plan.sinks[n]
		return sink != nil && s.holds[sink].At != Never
	}
	mayHold := in.Delay == graph.ByTimers ||
		in.Delay == graph.MaybeTimers && slices.ContainsFunc(graph.Walk(s.plan.before, in.Node), hasHold)
	if !mayHold {
		return Never
	}
	return s.Watermark(in.Node, Never-1).At
}

// LatestPlace returns the time of the latest place that was taken of the sources whose records meet
// those of a sub-topology in sorted topics: see graph.Input.LeadsPause.
func (s *Survey) LatestPlace(sub *graph.Sub) int64 {
	latest := int64(logorder.Beginning)
	for _, other := range s.plan.sortedWith(sub) {
		for _, in := range other.Inputs {
			if x := s.places[in.Node]; x != nil && in.LeadsPause() {
				latest = max(latest, x.latest)
			}
		}
	}
	return latest
}

// sortedWith returns a sub-topology, and all that sorted topics connect with it in any direction.
func (p *Plan) sortedWith(s *graph.Sub) []*graph.Sub {
	return graph.Walk(func(x *graph.Sub) (next []*graph.Sub) {
		for to, links := range p.writers {
			for _, l := range links {
				if l.input.IsSorted && (to == x || l.from == x) {
					next = append(next, to, l.from)
				}
			}
		}
		return next
	}, p.flow.Sub[s.Inputs[0].Node])
}

// TouchesSorted reports whether a sub-topology reads or writes a sorted topic.
func (p *Plan) TouchesSorted(s *graph.Sub) bool { return len(p.sortedWith(s)) > 1 }

// SortedTopics returns the full names of the sorted topics that a sub-topology writes.
func (p *Plan) SortedTopics(s *graph.Sub, app string) []string {
	return p.topicsTo(s, app, func(in *graph.Input) bool { return in.IsSorted })
}

// TopicsWithLatePlaces is SortedTopics for those with graph.InputOrder.HasLatePlaces.
func (p *Plan) TopicsWithLatePlaces(s *graph.Sub, app string) []string {
	return p.topicsTo(s, app, func(in *graph.Input) bool { return in.HasLatePlaces })
}

func (p *Plan) topicsTo(s *graph.Sub, app string, isWanted func(*graph.Input) bool) (names []string) {
	for _, out := range s.Outputs {
		if slices.ContainsFunc(p.flow.After[out.Node], func(n *graph.Node) bool { return isWanted(p.flow.Input[n]) }) {
			names = append(names, out.Full(app))
		}
	}
	return names
}

// Writers returns the number of tasks that write a topic; 0 if that is not known.
func (p *Plan) Writers(in *graph.Input) int {
	if !p.Races() {
		return 0
	}
	return int(p.writerTasks(in.Node))
}

func readsSorted(s *graph.Sub) bool {
	return slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.IsSorted })
}

// IsLedBy reports whether the records of a source move the clock.
func (c *Clock) IsLedBy(source *graph.Node) bool {
	return slices.Contains(graph.Walk(streamsOf, c.leaders...), source) || slices.Contains(c.rivals, source)
}

// FollowsUserTimes reports whether user code may choose the times of the clock's records: anywhere
// upstream, and in the clock's own task.
func (c *Clock) FollowsUserTimes() (anywhere, inTask bool) {
	setsTime := func(n *graph.Node) bool { return n.SetsTime || n.IsProcessor }
	return slices.ContainsFunc(graph.Walk(c.plan.before, c.Inputs...), setsTime),
		slices.ContainsFunc(graph.Walk(streamsOf, c.Inputs...), setsTime)
}
