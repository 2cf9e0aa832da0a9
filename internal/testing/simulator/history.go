//go:build scenarios

package simulator

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// History is a case of the catalogue, the application that runs it, and what happens meanwhile.
type History struct {
	// Name is the seed, and maybe a plus sign and its simulation or a move that is forced into it. For
	// each step that has shrunk it, a dot and an index into smaller follow.
	Name       string
	Simulation Simulation
	Seed       uint64
	Case       *catalog.Case
	Settings   Settings
	Moves      []Move
	Ages       bool     // after the verdict, its inputs age, and commands run on them
	Incident   Incident // only in the simulation Bugs

	isLean bool // it gets no backfill, false removal or old offsets by chance, and no long intervals
}

// Settings are what the case leaves open. Each zero value is the plainest, or the default of kolk.
type Settings struct {
	MoreInstances, MoreWorkers, MoreBrokers int // than one
	Standbys                                int
	OnDisk                                  bool // the stores that the case has on disk stay there

	CommitEvery, CheckpointEvery, SessionTimeout time.Duration
	CommitAfter                                  int // records and items of due work
	FetchBytes                                   int // of a partition in one fetch

	Backlog             int           // bursts after the first that are written before the start
	Latency, Work, Call time.Duration // of a response; the most for a record; the most for a call
	Ragged              time.Duration // how much later than the others some partitions of each burst can be fetched

	Memory    int64 // so little that the few rows of a case do not fit
	MoreTasks int   // for the pace of the workers
	Callers   bool  // and watchers, after the verdict

	LongIntervals bool // the default interval grows as in a backlog, which few cases are large enough for

	StartsUnordered bool // until a move switches to NewStrict
	QueueMemory     int  // so little that the sorted queues go to files

	StartsAfter time.Duration // the last burst, if all bursts are a backlog
}

// Move is a fault or a command. It begins some time after a burst, and may overlap with others.
type Move struct {
	Kind  string
	Burst int
	After time.Duration
	Seed  uint64 // decides whom it hits, and for how long
	Edit  Edit   // of a deploy
}

const ms = time.Millisecond

// pick returns one of the values. A value that is given twice is twice as likely.
func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// Draw returns the history of a seed in the simulation Commands.
func Draw(seed uint64) *History { return drawWith(seed, "") }

func drawWith(seed uint64, forced string) *History {
	if forced == string(Faults) {
		return drawFaults(seed)
	}
	if forced == string(Repeats) {
		return drawRepeats(seed)
	}
	if forced == string(Bugs) {
		return drawBugs(seed)
	}
	if isService(seed, forced) {
		return drawService(seed)
	}
	if forced == Aged {
		return drawAged(seed)
	}
	if forced == Strict {
		return drawStrict(seed)
	}
	h := drawAround(drawCase(seed), seed, forced)
	if forced == "" {
		h.drawAging()
	}
	return h
}

// drawAround draws the settings and the moves for a case.
func drawAround(c *catalog.Case, seed uint64, forced string) *History {
	r := rand.New(rand.NewPCG(seed, 2))
	h := &History{Name: fmt.Sprint(seed), Simulation: Commands, Seed: seed, Case: c}
	s := &h.Settings
	s.MoreInstances, s.MoreWorkers, s.MoreBrokers = pick(r, 0, 0, 1, 1, 2), pick(r, 0, 0, 1, 1, 2), pick(r, 0, 0, 1, 2)
	s.Standbys, h.isLean, s.OnDisk = pick(r, 0, 0, 1), r.IntN(4) == 0, r.IntN(5) < 2
	if r.IntN(2) == 0 {
		s.CommitEvery = pick(r, 0, 10*ms, 300*ms, 2*time.Second)
		s.CheckpointEvery = pick(r, 0, time.Second)
		s.SessionTimeout = pick(r, 0, 0, 30*time.Second)
		s.CommitAfter = pick(r, 0, 1, 3, 7, 20)
		s.FetchBytes = pick(r, 0, 0, 1)
	}
	s.Backlog = pick(r, 0, 0, 0, r.IntN(len(h.Case.Bursts)+1), len(h.Case.Bursts))
	s.Latency = pick(r, 0, 0, ms, 20*ms)
	s.Work = pick(r, 0, ms/10, 3*ms, 40*ms)
	if h.Case.JoinsPairs() || h.Case.ReleasesPairsAtOnce() { // a record must fit into a transaction
		s.Work = min(s.Work, ms/10)
	}
	s.Call = pick(r, 0, 20*ms, 200*ms, 2*time.Second)
	for range pick(r, 0, 1, 2, 3, 4, 6, 8) {
		h.Moves = append(h.Moves, Move{Kind: drawKind(r), Burst: r.IntN(len(h.Case.Bursts)), After: drawMoment(r),
			Seed: r.Uint64()})
	}
	s.Ragged = pick(r, 0, 0, 0, 300*ms, 3*time.Second)
	if len(h.topics(isInput)) > 1 && s.Ragged == 0 { // it matters most where topics meet
		s.Ragged = pick(r, 0, time.Second)
	}
	if r.IntN(4) == 0 {
		h.Moves = append(h.Moves, Move{Kind: "reconcile", Burst: r.IntN(len(h.Case.Bursts)), After: drawMoment(r)})
	}
	slices.SortStableFunc(h.Moves, func(a, b Move) int { return a.Burst - b.Burst })
	if s.MoreTasks = pick(r, 0, 0, 0, 250); s.OnDisk {
		s.Memory = pick[int64](r, 0, 1<<10, 32<<10)
	}
	s.Callers = r.IntN(5) == 0
	h.drawOrder(r)
	h.drawLostWrites(forced)
	h.drawWorkerMoves(forced)
	h.drawChanges(forced)
	h.fitToArrivals(forced)
	s.LongIntervals = s.CommitEvery == 0 && !h.isLean && seed%4 == 0
	return h
}

// has reports whether the history has a move of a kind.
func (h *History) has(kind string) bool {
	return slices.ContainsFunc(h.Moves, func(m Move) bool { return m.Kind == kind })
}

// drawMoment returns a time after a burst: while its records are processed, or while the clocks
// that it has left standing are nudged.
func drawMoment(r *rand.Rand) time.Duration {
	if r.IntN(6) == 0 {
		return 9*time.Second + upTo(r, 3*time.Second)
	}
	return time.Duration(r.Int64N(int64(pick(r, 5*ms, 200*ms, 2*time.Second))))
}

// Seeds returns the names of n histories. If first is 0, they begin with a new seed.
func Seeds(first uint64, n int) (names []string) {
	if first == 0 {
		first = 1_000_000 * (1 + rand.Uint64N(1_000_000))
	}
	for i := range uint64(n) {
		names = append(names, fmt.Sprint(first+i))
	}
	return names
}

// Named returns the history with a name.
func Named(name string) (*History, error) {
	steps := strings.Split(name, ".")
	number, forced, isForced := strings.Cut(steps[0], "+")
	seed, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("history %q does not begin with a seed: %w", name, err)
	}
	isMove := slices.ContainsFunc(kinds, func(k kind) bool { return k.name == forced })
	isKind := slices.Contains([]string{Aged, Strict, string(Faults), string(Repeats), string(Bugs)}, forced)
	if isForced && !isMove && !isKind {
		return nil, fmt.Errorf("there is no move %q; moves.go lists them", forced)
	}
	h := drawWith(seed, forced)
	h.Name = steps[0]
	for _, step := range steps[1:] {
		want := h.Name + "." + step
		for s := range h.smaller() {
			if s.Name == want {
				h = s
				break
			}
		}
		if h.Name != want {
			return nil, fmt.Errorf("there is no history %s; if the catalogue has changed, give the seed alone", want)
		}
	}
	return h, nil
}

// smaller returns histories that lack a part of h, those that lack most first.
func (h *History) smaller() iter.Seq[*History] {
	return func(yield func(*History) bool) {
		n, goesOn := 0, true
		offer := func(change func(*History)) {
			s := *h
			s.Name, s.Moves = fmt.Sprint(h.Name, ".", n), slices.Clone(h.Moves)
			change(&s)
			if !s.isConsistent() {
				return
			}
			n, goesOn = n+1, goesOn && yield(&s)
		}
		if len(h.Moves) > 1 {
			offer(func(s *History) { s.Moves = nil })
		}
		if h.Settings != (Settings{}) {
			offer(func(s *History) { s.Settings = Settings{} })
		}
		for i := range h.Moves {
			offer(func(s *History) { s.Moves = slices.Delete(s.Moves, i, i+1) })
		}
		for i, v := 0, reflect.ValueOf(h.Settings); i < v.NumField(); i++ {
			if !v.Field(i).IsZero() {
				offer(func(s *History) { reflect.ValueOf(&s.Settings).Elem().Field(i).SetZero() })
			}
		}
		for c := range h.Case.Smaller() {
			if offer(func(s *History) { s.Case = c }); !goesOn {
				return
			}
		}
	}
}

// String tells the case, the settings and the moves.
func (h *History) String() string {
	var settings, moves []string
	for f, v := range reflect.ValueOf(h.Settings).Fields() {
		if !v.IsZero() {
			settings = append(settings, fmt.Sprint(f.Name, "=", v))
		}
	}
	for _, m := range h.Moves {
		moves = append(moves, fmt.Sprintf("%s after burst %d", m.Kind, m.Burst))
	}
	if h.Simulation == Bugs {
		moves = append(moves, fmt.Sprintf("incident: %+v", h.Incident))
	}
	if h.Ages {
		moves = append(moves, Aged+" after the verdict")
	}
	return fmt.Sprintf("%s\nsettings: %s\nmoves: %s", strings.TrimSpace(h.Case.String()), strings.Join(settings, " "),
		strings.Join(moves, ", "))
}
