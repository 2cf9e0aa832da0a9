package dlq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
	"github.com/kolkstreams/kolk/processor"
)

// ErrNotFound means that a selected letter does not exist.
var ErrNotFound = errors.New("no such dead letter")

// Options select letters.
type Options struct {
	IDs, States, Reasons []string // empty means all
	Topics               []string // in place of those of the client
	Except               []string // IDs
	Limit                int      // of Listing.Letters; 0 means none
	// IsReplay makes a letter that is held back for two reasons need both states.
	IsReplay bool
	// IsDismissal leaves out the letters that only the deployment holds back, unless IDs has them.
	IsDismissal bool
	// ByKey says that the inputs have grown, and that the state of a key is where the declared
	// partitioner puts it.
	ByKey bool
	// MaxAhead is that of the application, or 0 if it is not known.
	MaxAhead time.Duration
	Progress func(done, total int64)
}

// Listing describes the selected letters.
type Listing struct {
	Letters  []Letter       `json:"letters"`
	Selected int            `json:"selected"`
	Sources  map[string]int `json:"sources"`         // of the selected letters, by topic
	Warnings map[string]int `json:"warnings"`        // of the selected letters
	States   map[string]int `json:"states"`          // also of the letters that are left out for their state
	Spared   int            `json:"spared,omitzero"` // see Options.IsDismissal
	// Erased is the number of kept records that are left out, because their keys were erased.
	Erased int `json:"erased,omitzero"`
	// HasUnreadKept is set if there are kept records, but the options do not select by ID or reason.
	HasUnreadKept bool `json:"-"`
	// HasOlderKept is set if there are kept records before the KeptTail, which were not read.
	HasOlderKept bool `json:"-"`
	// Risks has the warnings of the risky letters that are not selected.
	Risks map[string]int `json:"risks,omitempty"`
	// NeedsByKey is set if a risky letter, selected or not, may need Options.ByKey.
	NeedsByKey bool `json:"-"`
	// Counted is the number of risky letters, selected or not, whose records a backfill has counted.
	Counted int `json:"-"`
	// Held describes the letters in the state NoSource that an operator has sent, selected or not.
	Held HeldLetters `json:"-"`
	// IsRestored is set if the state of the application comes from a savepoint.
	IsRestored bool `json:"-"`
	// Aliases are those of this build. They are empty without a topology.
	Aliases graph.Aliases `json:"-"`

	scanner *scanner
}

// List reads all dead letter topics of the client, and the kept records.
func List(ctx context.Context, c *admin.Client, catalog *text.Catalog, o Options) (*Listing, error) {
	ranges, left, err := selectedRanges(ctx, c, o)
	if err != nil {
		return nil, err
	}
	s, err := newScanner(ctx, c, catalog, ranges, o)
	if err == nil {
		err = s.readControl(ctx)
	}
	if err != nil {
		return nil, err
	}
	entries, err := c.Ledger(c.Application).Range(ctx, cluster.Stable)
	if err != nil {
		return nil, err
	}
	out := &Listing{Letters: []Letter{}, Sources: map[string]int{}, Warnings: map[string]int{}, States: map[string]int{},
		Risks: map[string]int{}, IsRestored: s.backfills.restoredAt > 0, Aliases: c.Graph.Aliases(), scanner: s}
	out.HasUnreadKept, out.HasOlderKept = left == allUnread, left == olderUnread
	out.Held.repair = s.situation.WrongFunction(c.Resolved())
	missing := setOf(slices.Concat(o.IDs, o.Except))
	s.passed = func(id string) { delete(missing, id) }
	err = s.scan(ctx, entries, func(l *Letter) error {
		if o.spares(l) {
			out.Spared++
		}
		if l.State == Risky {
			out.noteRisks(l, o.selects(l))
		}
		if l.State == NoSource && l.Sender != "" {
			out.Held.add(out.Aliases.Label(l.Sender), l.isBeforeReset || s.backfills.isBeforeAll(l))
		}
		if out.States[l.State]++; !o.selects(l) {
			return nil
		}
		if out.Selected++; o.Limit <= 0 || out.Selected <= o.Limit {
			out.Letters = append(out.Letters, l.decoded(catalog))
		}
		out.Sources[l.topic]++
		for _, w := range l.Warnings {
			out.Warnings[w]++
		}
		return nil
	})
	out.Erased = s.erased
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("%w: %q; give IDs as `dlq list` prints them in its first column", ErrNotFound,
			slices.Sorted(maps.Keys(missing)))
	}
	return out, err
}

func (x *Listing) noteRisks(l *Letter, isSelected bool) {
	x.NeedsByKey = x.NeedsByKey || l.needsByKey
	if l.isCounted {
		x.Counted++
	}
	if isSelected {
		return
	}
	for _, w := range l.Warnings {
		x.Risks[w]++
	}
}

func (o *Options) selects(l *Letter) bool {
	return (len(o.States) == 0 || slices.Contains(o.States, l.State)) && !o.spares(l)
}

func (o *Options) spares(l *Letter) bool {
	return o.IsDismissal && len(o.IDs) == 0 && l.isHeld && l.State == Dropped && slices.Contains(o.States, Dropped)
}

func setOf(ids []string) map[string]bool {
	set := make(map[string]bool)
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// largestLedger is how many offsets of the ledger, or of a joined table, Newest reads at most.
const largestLedger = 20_000

// Newest returns up to n dead letters of the application from the ends of the partitions, the
// latest event time first, and then up to n kept records. Their state is Unknown if the ledger is
// long or may not be read, or a table that they join is long. c must be the client of an instance.
func Newest(ctx context.Context, c *admin.Client, catalog *text.Catalog, n int) ([]Letter, error) {
	ranges, err := letterRanges(ctx, c, cluster.Stable)
	if err != nil || len(ranges) == 0 {
		return nil, err
	}
	for i, r := range ranges { // markers and the letters of others take offsets too
		ranges[i].From = max(r.From, r.End-4*int64(n))
	}
	s, err := newScanner(ctx, c, catalog, ranges, Options{})
	if err == nil {
		err = s.readControl(ctx)
	}
	if err != nil && !errors.Is(err, errControlDenied) { // an instance that may not use that topic has erased nothing
		return nil, err
	}
	entries, err := c.Ledger(c.Application).Range(ctx, cluster.Stable)
	s.rows.longest = largestLedger
	isUnknown := cluster.IsDenied(err) || entries.End > largestLedger
	if isUnknown {
		entries = changelog.Range{}
	} else if err != nil {
		return nil, err
	}
	byKind := make(map[bool][]Letter) // or the misses of a join would hide all dead letters
	err = s.scan(ctx, entries, func(l *Letter) error {
		out := byKind[l.isKept]
		i, _ := slices.BinarySearchFunc(out, l, func(a Letter, b *Letter) int { return b.Time.Compare(a.Time) })
		if (isUnknown || l.isUnchecked) && slices.Contains(Replayable, l.State) {
			l.State = Unknown
		}
		if l.State != Foreign && i < n {
			byKind[l.isKept] = slices.Insert(out[:min(len(out), n-1)], i, l.decoded(catalog))
		}
		return nil
	})
	return append(byKind[false], byKind[true]...), err
}

// scanner reads letters, and finds their states.
type scanner struct {
	Options
	*forecast
	ranges    []changelog.Range
	passed    func(id string) // is called for each letter, selected or not
	versions  []string        // see versionWarnings
	erasures  erasures
	erased    int   // the kept records that scans have left out for that
	resetAt   int64 // see lastReset
	rows      *histories
	replayers func() (map[string]string, error) // see readReplayers
}

func newScanner(
	ctx context.Context, c *admin.Client, catalog *text.Catalog, ranges []changelog.Range, o Options,
) (*scanner, error) {
	f, err := newForecast(ctx, c, catalog)
	return &scanner{Options: o, forecast: f, ranges: ranges, passed: func(string) {}, versions: versionWarnings(ctx, c),
		rows:      newHistories(ctx, c, catalog, ranges),
		replayers: sync.OnceValues(func() (map[string]string, error) { return readReplayers(ctx, c) })}, err
}

var errControlDenied = errors.New("dropped records are shown only if it is known that their keys were not erased")

// readControl reads the erasures and the last reset, if there are kept records to judge.
func (s *scanner) readControl(ctx context.Context) error {
	if !slices.ContainsFunc(s.ranges, func(in changelog.Range) bool { return isKeptTopic(s.c, in) && in.From < in.End }) {
		return nil
	}
	journal, err := correction.Journal(ctx, s.c.Cluster)
	if cluster.IsDenied(err) {
		return fmt.Errorf("%w: %w; grant READ on that topic", errControlDenied, err)
	} else if err != nil {
		return err
	}
	s.erasures = erasuresIn(journal)
	s.resetAt, err = lastReset(ctx, s.c)
	return err
}

// scan visits the letters with the selected IDs. entries is the range of the ledger.
func (s *scanner) scan(ctx context.Context, entries changelog.Range, visit func(*Letter) error) error {
	g, err := readLedger(ctx, s.c, entries, math.MaxInt64)
	if err != nil {
		return err
	}
	var done, total int64
	for _, in := range s.ranges {
		total += in.End - in.From
	}
	only, except, seen := setOf(s.IDs), setOf(s.Except), make(map[identity]bool)
	for _, in := range s.ranges {
		err := s.c.Read(ctx, in, func(r changelog.Record) error {
			if s.Progress != nil && r.Offset%256 == 0 {
				s.Progress(done+r.Offset-in.From, total)
			}
			l := parse(in, r)
			if l.isKept && l.keptAt < s.resetAt {
				g.noteBeforeReset(l.at)
			}
			l.isBeforeReset = g.isBeforeReset(l.at)
			if s.passed(l.ID); len(only) > 0 && !only[l.ID] || !s.mayTake(l) {
				return nil
			}
			if isErased, err := s.isErased(ctx, l, s.erasures); isErased || err != nil {
				s.erased++
				return err
			}
			l.State = s.stateOf(l, g, seen)
			if l.isKept {
				s.findDate(l)
				l.State = stateOfKept(l, l.State, s.MaxAhead)
			}
			if except[l.ID] { // only now, so that its twins stay out too
				return nil
			}
			return visit(l)
		})
		if err != nil {
			return err
		}
		done += in.End - in.From
	}
	return nil
}

func (s *scanner) stateOf(l *Letter, g *ledger, seen map[identity]bool) string {
	in, isRead := s.inputs[l.topic]
	switch {
	case l.Application != s.c.Application && (l.Application != "" || !isRead && l.Sender == ""):
		return Foreign
	case g.settled[l.at].IsDismissed:
		return Dismissed
	case l.partition >= in.partitions:
		return NoSource
	}
	if _, ok := g.settled[l.at]; ok {
		return Replayed
	}
	whole := g.identity(l.origin(), l.at, "")
	r := s.routeOf(l, !whole.isBeforeReset && (l.Application != "" || in.isInternal))
	l.scope, l.reentry, l.isHeld = r.scope, r.reentry, r.isHeld
	id := whole
	id.node = l.scope
	if m, ok := g.covering[id]; ok && !s.isSkipped(l, m) || seen[id] || g.covering[whole].CoversNodes {
		return Twin
	}
	isDropped := s.warn(l, r)
	isMisplaced := s.place(l, id.isBeforeReset, s.ByKey)
	counted := s.warnOfBackfills(l, r, id.isBeforeReset)
	l.isCounted = counted == backfilled.Yes
	l.isFutile = isDropped || l.Reason == string(processor.Expired)
	s.nameOriginal(l, r, g)
	rows := asThen
	if counted == backfilled.No && !isDropped {
		rows = s.warnOfRows(l, r)
	}
	isDropped, l.isUnchecked = isDropped || rows == stillMissing, rows == unchecked
	isReadAgain, isReplayedElsewhere := s.warnIfReadAgain(l), s.warnOfReplayers(l)
	// --state before-reset only says that the record is not read again. It does not accept these.
	hasOwnRisk := isMisplaced || counted != backfilled.No || rows == changed || isReadAgain || isReplayedElsewhere
	isRisky := r.isRisky || hasOwnRisk || len(s.versions) > 0
	l.Warnings = append(l.Warnings, s.versions...)
	if l.Application == "" && !in.isInternal && !id.isBeforeReset {
		// It may be the letter of another application, which must not hide ours for the same record.
		// To claim it is not to accept its risk.
		if seen[id] = slices.Contains(s.States, Unnamed); !seen[id] || !isRisky {
			return Unnamed
		}
	}
	claims := func(state string) bool { return s.IsReplay && slices.Contains(s.States, state) }
	switch seen[id] = true; {
	case id.isBeforeReset && !(hasOwnRisk && claims(BeforeReset)):
		return BeforeReset
	case isDropped && !(isRisky && claims(Dropped)):
		return Dropped
	case isRisky:
		return Risky
	}
	return Waiting
}
