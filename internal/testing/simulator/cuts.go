//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

const (
	offsetsMove    = "pause at offsets"
	pausedAtOffset = "pause --at with offsets"
)

// drawsOffsets says whether histories have the move without being forced to.
const drawsOffsets = true

// drawOffsets turns some pauses and downtimes into the move, which costs about as much. It adds
// the move to some histories in which it matters most.
func (h *History) drawOffsets(forced string) {
	if !drawsOffsets || forced != "" || h.Case.Grows() {
		return
	}
	r := rand.New(rand.NewPCG(h.Seed, 1<<35+80))
	for i, m := range h.Moves {
		isPause := m.Kind == "pause" && r.IntN(2) == 0
		isDowntime := m.Kind == downtimeMove && r.IntN(3) == 0 && !h.Case.HasArrivals()
		if isPause || isDowntime {
			h.Moves[i].Kind = offsetsMove
		}
	}
	hasUnread := h.Settings.Backlog < len(h.Case.Bursts)-1 && !h.Case.HasArrivals()
	if hasUnread && h.Case.SharesClocks() && !h.has(offsetsMove) && r.IntN(2) == 0 {
		h.Moves = append(h.Moves, h.drawMove(r, offsetsMove))
		slices.SortStableFunc(h.Moves, func(a, b Move) int { return a.Burst - b.Burst })
	}
}

// inputOffsets are the offsets of the records of the bursts.
type inputOffsets struct {
	mu sync.Mutex
	by map[partition][]int64
}

func (o *inputOffsets) add(records []*kgo.Record) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.by == nil {
		o.by = make(map[partition][]int64)
	}
	for _, r := range records {
		p := positionOf(r).partition
		o.by[p] = append(o.by[p], r.Offset)
	}
}

func (o *inputOffsets) clear() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.by = nil
}

// after returns the offset of the record that follows so many in a partition, or else end.
func (o *inputOffsets) after(p partition, records int, end int64) int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if records < len(o.by[p]) {
		return o.by[p][records]
	}
	return end
}

// pauseAtOffsets pauses the application until some bursts are unread, and lets it run to offsets
// within them. It may lose no record. With Ordered, a consistent cut may change no result.
func (s *run) pauseAtOffsets(r *rand.Rand) {
	app := s.application()
	defer s.resume(r, app)
	<-s.risk(r, app, "pause", "--wait 1m").ended
	first := s.times.bursts()
	until := first + 1 + r.IntN(1+len(s.Case.Bursts)/3)
	for s.times.bursts() < until && sleep(s.isFed, time.Second) {
	}
	isConsistent := s.Case.IsOrdered && r.IntN(2) == 0
	at, mayBeAhead, err := s.drawCut(r, first, isConsistent)
	if !s.check(err) || at == "" {
		return
	}
	wait := func() error { return s.command(app, "pause", "--at", at, "--wait 20s") }
	c := s.risk(r, app, "pause", "--at", at, "--wait 20s")
	switch {
	case c.err() == nil, c.code == killed && wait() == nil:
		s.reached(pausedAtOffset)
	case c.code == verbs.CannotTell && !mayBeAhead: // all offsets exist, so the pause must hold in the end
		s.check(s.command(app, "pause", "--at", at, "--wait 5m"))
	case c.code != verbs.Negative && !isConsistent:
		s.wasCutShort.Store(true)
	}
	s.sleep(upTo(r, time.Second, 15*time.Second)) // also for longer than a nudge takes
}

// drawCut returns the argument of --at, for offsets from a burst on. mayBeAhead says that some
// of them may not exist yet.
func (s *run) drawCut(r *rand.Rand, first int, isConsistent bool) (at string, mayBeAhead bool, _ error) {
	last := s.times.bursts() - 1
	ends, err := s.ends(s.topics(isInput))
	if err != nil {
		return "", false, err
	}
	stops := s.Case.DrawStops(r, s.backlog(), first, last, isConsistent)
	mayBeAhead = !isConsistent && r.IntN(4) == 0 && last < len(s.Case.Bursts)-2
	if !isConsistent { // the partitions that are not named pause at their ends
		s.wasCut.Store(true)
		r.Shuffle(len(stops), func(i, j int) { stops[i], stops[j] = stops[j], stops[i] })
		stops = stops[:min(len(stops), pick(r, 1, 2, len(stops)))]
	}
	var all []string
	for _, x := range stops {
		end := ends[x.Topic][x.Partition].Offset
		offset := s.inputOffsets.after(partition{topic: x.Topic, number: x.Partition}, x.Records, end)
		if mayBeAhead && r.IntN(2) == 0 { // it does not exist yet
			offset = end + 1
		}
		all = append(all, fmt.Sprintf("%s/%d@%d", x.Topic, x.Partition, offset))
	}
	slices.Sort(all)
	return strings.Join(all, ","), mayBeAhead, nil
}
