//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// Some histories repair a case of catalog.DrawService. All of them age, and most have the move
// backfill too. The run counts on which shapes the commands have worked.

// FixedSet is the last of the seeds that every campaign runs. They reach every command, so none of
// them is given to a service.
const FixedSet = 300

// barService are the moves after which NewStrict does not promise the results of one log, so that a
// backfill could rightly change them.
var barService = slices.Concat(barAging, notStrict, []string{"pause", "restore"})

// isService reports whether a seed gives a service, if no move is forced or if Aged is.
func isService(seed uint64, forced string) bool {
	dice := rand.New(rand.NewPCG(seed, 1<<35+115)).IntN(20)
	if forced == Aged {
		return dice < 8
	}
	return forced == "" && dice == 0 && seed > FixedSet && !catalog.Arrives(seed)
}

// drawService returns a history that ages, and whose backfill meets live input if the case has any.
func drawService(seed uint64) *History {
	h, r := drawAgedAround(catalog.DrawService(seed), seed, barService), rand.New(rand.NewPCG(seed, 1<<35+96))
	h.Settings.StartsUnordered = false
	early := len(h.Case.Bursts) / 4
	if h.Case.WaitsLong() {
		h.Settings.Backlog = min(h.Settings.Backlog, early)
		// Such a history lasts many minutes, and each idle worker costs CPU time.
		h.Settings.MoreInstances, h.Settings.MoreWorkers = h.Settings.MoreInstances%2, h.Settings.MoreWorkers%2
	}
	if r.IntN(3) == 0 {
		return h
	}
	h.drawBackfill(r)
	m := &h.Moves[len(h.Moves)-1]
	if h.Case.WaitsLong() {
		m.Burst = early + m.Burst/4
	}
	if h.Case.IsWatched() { // a new store rightly alerts until it is backfilled
		m.Edit = Edit{}
	}
	slices.SortStableFunc(h.Moves, func(a, b Move) int { return a.Burst - b.Burst })
	return h
}

// settlingTime is how long nothing must change until no more results can come.
func (h *History) settlingTime() time.Duration {
	if h.Case.WaitsLong() {
		return staysRight + 2*h.Case.MaxIdle // a record waits, and then a nudge does
	}
	return staysRight
}

// pickStore returns one of some stores. In a service that is mostly the last, its aggregate.
func (h *History) pickStore(r *rand.Rand, names []string) string {
	if h.Case.IsService() && r.IntN(4) > 0 {
		return slices.Max(names)
	}
	return pick(r, names...)
}

// traffic is input that comes while commands run on aged topics.
type traffic struct {
	stop, stopped chan struct{}
}

// startTraffic writes catalog.Traffic until end is called.
func (s *run) startTraffic() *traffic {
	t := &traffic{stop: make(chan struct{}), stopped: make(chan struct{})}
	s.tell("traffic begins")
	s.background.Go(func() {
		defer close(t.stopped)
		for sleep(t.stop, s.Case.TrafficStep()) && s.ctx.Err() == nil {
			err := s.write(s.Case.Traffic(time.Now()))
			if s.ctx.Err() == nil {
				s.check(err)
			}
		}
	})
	return t
}

// flows reports whether records still come. t may be nil.
func (t *traffic) flows() bool { return t != nil && sleep(t.stop, 0) }

// end returns after the last record.
func (t *traffic) end() {
	if t.flows() {
		close(t.stop)
		<-t.stopped
	}
}

const (
	shapeNote = "shape: "
	// drawn is the row of all histories that age, or have the move backfill.
	drawn = "drawn"
)

// shapes are the columns of Coverage.Shapes.
var shapes = []string{"all", "processor", "timers", "long MaxIdle", "quiet table", "traffic", "NewStrict"}

// noteShapes counts an event under each shape that a store has. If the store is empty, any node of
// the case counts.
func (s *run) noteShapes(event, store string, hasTraffic bool) {
	all := s.Case.Lineages()
	for _, x := range s.release.Load().extras {
		all = append(all, s.Case.LineageOf(x))
	}
	var processor, timers, table bool
	for _, l := range all {
		if store == "" || l.Node == store {
			processor, timers, table = processor || l.FollowsProcessor, timers || l.FollowsTimers, table || l.Tables != nil
		}
	}
	isLong := s.Case.WaitsLong()
	hasShape := []bool{true, processor, timers, isLong, isLong && table, isLong && hasTraffic, s.Case.IsWatched()}
	for i, has := range hasShape {
		if has {
			s.note(shapeNote + event + "\t" + shapes[i])
		}
	}
}

// Shapes says in how many histories each command has met a processor upstream, a long MaxIdle and
// so on.
func (c *Coverage) Shapes() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "histories with repairs, by shape\t%s\n", strings.Join(shapes, "\t"))
	for _, note := range c.shapes.names() {
		event, isRow := strings.CutSuffix(note, "\t"+shapes[0])
		if !isRow {
			continue
		}
		fmt.Fprint(w, event)
		for _, shape := range shapes {
			fmt.Fprint(w, "\t", c.shapes[event+"\t"+shape])
		}
		fmt.Fprintln(w)
	}
	w.Flush()
	return b.String()
}

// Unrepaired returns an error if too few backfills of the move have succeeded and were judged,
// among those of one shape.
func (c *Coverage) Unrepaired() error {
	for _, shape := range shapes[1:] {
		all, judged := c.shapes[moveRuns+"\t"+shape], c.shapes[moveJudged+"\t"+shape]
		if all >= 20 && judged < all/4 {
			return fmt.Errorf("only %d of %d backfills with the shape %q have succeeded and were judged", judged, all, shape)
		}
	}
	return nil
}
