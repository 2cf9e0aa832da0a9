//go:build scenarios

package simulator

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// hazards are those of the histories whose records have moments of arrival.
var hazards = catalog.Hazards{Delays: true, WrongDates: true, TimedDeletes: true}

func drawCase(seed uint64) *catalog.Case {
	if catalog.Arrives(seed) {
		return catalog.DrawArriving(seed, hazards)
	}
	return catalog.Draw(seed)
}

// fitToArrivals takes from a history with arrivals what would leave nothing to compare.
func (h *History) fitToArrivals(forced string) {
	if !h.Case.HasArrivals() {
		return
	}
	s := &h.Settings
	if s.Backlog > len(h.Case.Bursts)/2 && h.Seed%8 > 0 { // else little of the input would be live
		s.Backlog /= 3
	}
	s.StartsUnordered, h.isLean = false, h.isLean && h.Seed%3 == 0
	if forced != switchMove {
		h.leaveOut(switchMove)
	}
}

// verbsAtEnds process all that the inputs have.
var verbsAtEnds = []string{"dualrun compare", "dualrun cutover", "savepoint catch-up"}

// noteCall is called when a call begins.
func (s *run) noteCall(c *call) {
	mayArrive := s.Case.IsLive() && s.times.bursts() < len(s.Case.Bursts)
	if c.takesEnds() && mayArrive {
		s.wasPausedAtEnd.Store(true)
	}
}

// takesEnds reports whether the call processes all that the inputs have.
func (c *call) takesEnds() bool { return !c.isStep && slices.Contains(verbsAtEnds, c.verb) }

// drains notes when the calls run that take the ends of the inputs.
type drains struct {
	mu     sync.Mutex
	byCall map[*call]catalog.Drain
}

func (d *drains) begin(c *call) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byCall == nil {
		d.byCall = map[*call]catalog.Drain{}
	}
	if c.takesEnds() {
		d.byCall[c] = catalog.Drain{From: time.Now()}
	}
}

// end leaves the drain of a killed call open, because tasks may learn of its pause only later.
func (d *drains) end(c *call) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.takesEnds() && !c.isKilled.Load() {
		d.byCall[c] = catalog.Drain{From: d.byCall[c].From, To: time.Now()}
	}
}

// all returns the drains, in any order.
func (d *drains) all() []catalog.Drain {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Values(d.byCall))
}
