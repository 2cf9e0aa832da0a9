package pause

import (
	"encoding/json/v2"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Operator is the holder of the pause of the verb and of App.Pause.
const Operator = "operator"

// Cutover is the name of the pause in which the real outputs change hands.
const Cutover = "dualrun"

// Stage says how far a pause has come.
type Stage int

// The stages, in their order.
const (
	None        Stage = iota
	Approaching       // tasks work as usual, up to the offsets
	Draining          // only what the application has sent to itself is processed
	Stopping          // tasks commit for the last time
	Paused            // every task has stopped
)

// String returns the name of the stage in lower case.
func (s Stage) String() string {
	return [...]string{"none", "approaching", "draining", "stopping", "paused"}[s]
}

// MarshalText returns String.
func (s Stage) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Offsets are numbers by topic, or store, and partition.
type Offsets map[string]map[int32]int64

// Raise sets a number unless it is higher already.
func (o Offsets) Raise(topic string, partition int32, to int64) {
	if o[topic] == nil {
		o[topic] = make(map[int32]int64)
	}
	o[topic][partition] = max(o[topic][partition], to)
}

// Request is the value of the key "pause/<name>".
type Request struct {
	Holder string
	Reason string `json:",omitzero"`
	// At has the first offsets that are not processed. If it is nil, sources stop where they are, and
	// the order by event time is kept. Otherwise the sources that it lacks stop at Others, or at once.
	At     Offsets `json:",omitzero"`
	Others Offsets `json:",omitzero"`
	// Until is engine.Stop.Until, for a request with offsets.
	Until *int64 `json:",omitzero"`
	// Clocks has, by store, times to which tasks are nudged once they are at the offsets: see
	// clocks.Goal.AtLeast.
	Clocks  Offsets `json:",omitzero"`
	Flushes bool    `json:",omitzero"` // see engine.Stop
	NoDrain bool    `json:",omitzero"` // goes to Stopping at once
	// StopsNone lets the sources run that At lacks.
	StopsNone bool `json:",omitzero"`
	End       *End `json:",omitzero"` // set if the input ends at the offsets
	// Backfill is the stamp of a backfill that may replace stores during the pause: see backfill.go.
	Backfill int64 `json:",omitzero"`
	// AwaitsAll keeps a pause without offsets draining while records wait for MaxIdle. 0.6.0
	// ignores it, and leaves them in their topics.
	AwaitsAll bool    `json:",omitzero"`
	Repair    *Repair `json:",omitzero"` // set in the pause that `backfill --all` leaves
	// Within, unless it is 0, is how long a lease without offsets may take to hold.
	Within time.Duration `json:"-"`

	// The client sets the rest.
	Version int
	ID      string
	Since   time.Time
	Lease   int64 `json:",omitzero"` // ms for which the request outlives its last renewal; 0 is for ever
}

const version = 1

// note is the value of the keys "pause/<name>/<stage>", ".../lease" and ".../waits". Each stage has
// its own key, so that a former coordinator cannot take a pause back.
type note struct {
	ID     string   // of the request
	Unread int64    `json:",omitzero"` // paused
	Tasks  []string `json:",omitzero"` // paused: all that have acknowledged
	Waits  string   `json:",omitzero"`
	// Watermarks are in a pause that 0.3.0 has left. They only count for the epoch, which must be the
	// same as in 0.4.0.
	Watermarks map[string]int64 `json:",omitzero"`
}

const (
	pausePrefix = "pause/"
	ackPrefix   = "ack/"
	rolePrefix  = "role/"
	leaseNote   = "lease"
	waitsNote   = "waits"
)

// newLog guards the pauses that have no lease. Their names are used again, so a command that was
// cut off could undo a later one.
func newLog(c *cluster.Cluster) *control.Log {
	l := control.NewLog(c, pausePrefix, ackPrefix, rolePrefix)
	l.Guarded = []string{pausePrefix + Operator, pausePrefix + Cutover}
	return l
}

// Pause is a request, and how far it has come.
type Pause struct {
	Name string
	Request
	Stage Stage
	Waits string // what the stage has waited for lately; may be empty

	notes   [Paused + 1]note
	renewed cluster.Entry
	// hadOffsets is set if the stored request has offsets that no longer count: see former.go.
	hadOffsets bool
}

func (p *Pause) key(note any) string { return fmt.Sprint(pausePrefix, p.Name, "/", note) }

// tombstones returns what ends a lease. The key of the request sorts first.
func (p *Pause) tombstones() map[string]any {
	all := map[string]any{pausePrefix + p.Name: nil}
	for _, n := range []any{Draining, Stopping, Paused, leaseNote, waitsNote} {
		all[p.key(n)] = nil
	}
	return all
}

func (p *Pause) lease() time.Duration { return time.Duration(p.Lease) * time.Millisecond }

// limit returns the first offset of an input that the request leaves unprocessed.
func (r *Request) limit(topic string, partition int32, isSource bool) int64 {
	if at, ok := r.At[topic][partition]; ok {
		return at
	}
	if r.At != nil && isSource && !r.StopsNone {
		return r.Others[topic][partition]
	}
	return engine.NoLimit
}

// parse returns the pauses in the order of their names. A request that cannot be read stops all.
func parse(entries map[string]cluster.Entry) (all []Pause) {
	for key, e := range entries {
		name, ok := strings.CutPrefix(key, pausePrefix)
		if !ok || strings.Contains(name, "/") {
			continue
		}
		p := Pause{Name: name, Stage: Approaching, renewed: e}
		if json.Unmarshal(e.Value, &p.Request) != nil || p.Version != version {
			p.Request = Request{Holder: name, Reason: "this release cannot read the request", NoDrain: true,
				ID: fmt.Sprint(e.Offset), Since: e.Time}
		}
		p.dropFormerOffsets()
		if p.NoDrain {
			p.Stage = Stopping
		} else if p.At == nil {
			p.Stage = Draining
		}
		read := func(name any) (n note, ok bool) {
			ok = json.Unmarshal(entries[p.key(name)].Value, &n) == nil && n.ID == p.ID
			return n, ok
		}
		for s := Draining; s <= Paused; s++ {
			if n, ok := read(s); ok {
				p.notes[s], p.Stage = n, max(p.Stage, s)
			}
		}
		if _, ok := read(leaseNote); ok {
			p.renewed = entries[p.key(leaseNote)]
		}
		if n, ok := read(waitsNote); ok && p.Stage < Paused {
			p.Waits = n.Waits
		}
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b Pause) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Order is what all pauses together ask of the tasks. It is never changed.
type Order struct {
	Pauses []Pause
	Role   Role
	// Epoch is equal in all instances that have read the same role, requests and stages.
	Epoch uint64
	Stage Stage // the latest
	IsNow bool  // a pause has no offsets
	// WantsResults is unset if all pauses are only for a copy of the state, which has the stored
	// calls.
	WantsResults bool
	WantsAcks    bool
	// Backfills has the stamps of the backfills whose pauses this process has seen end.
	Backfills []int64
}

func orderOf(role Role, pauses []Pause) *Order {
	o, h := &Order{Pauses: pauses, Role: role}, fnv.New64a()
	for _, p := range pauses {
		o.Stage, o.IsNow, o.WantsAcks = max(o.Stage, p.Stage), o.IsNow || p.At == nil, o.WantsAcks || p.Stage < Paused
		o.WantsResults = o.WantsResults || p.At != nil || p.Lease == 0
		fmt.Fprintln(h, p.ID, p.Stage, p.notes[Draining].Watermarks)
	}
	fmt.Fprint(h, role.key)
	o.Epoch = h.Sum64()
	return o
}

// OwnsOutputs reports whether no other version of a dual run can be writing the real outputs.
func (o *Order) OwnsOutputs() bool {
	return o.Role.IsLive && !slices.ContainsFunc(o.Pauses, func(p Pause) bool { return p.Name == Cutover })
}

// Compares reports whether a verb of a dual run is waiting to compare what two versions hold.
func (o *Order) Compares() bool {
	return slices.ContainsFunc(o.Pauses, func(p Pause) bool { return p.Holder == Cutover && p.At != nil })
}

// AwaitsAll reports whether the tasks drain for a request with AwaitsAll.
func (o *Order) AwaitsAll() bool {
	return o.Stage == Draining && slices.ContainsFunc(o.Pauses, func(p Pause) bool { return p.AwaitsAll })
}

// Limit returns the first offset of an input that is not processed, or engine.NoLimit.
func (o *Order) Limit(topic string, partition int32, isSource bool) int64 {
	limit := int64(engine.NoLimit)
	for i := range o.Pauses {
		limit = min(limit, o.Pauses[i].limit(topic, partition, isSource))
	}
	return limit
}

// Until returns the earliest Request.Until, or nil.
func (o *Order) Until() (until *int64) {
	for _, p := range o.Pauses {
		if p.Until != nil && (until == nil || *p.Until < *until) {
			until = p.Until
		}
	}
	return until
}

// Goals returns what the pauses ask of the tasks of a partition that rest at their offsets.
func (o *Order) Goals(partition int32) (clocks map[string]int64, flushes bool) {
	clocks = make(map[string]int64)
	for _, p := range o.Pauses {
		if p.Stage != Draining || o.Stage != Draining {
			continue
		}
		flushes = flushes || p.Flushes
		for store, times := range p.Clocks {
			if at, ok := times[partition]; ok {
				clocks[store] = max(clocks[store], at)
			}
		}
	}
	return clocks, flushes
}

// Ack is the value of the key "ack/<task>": the task has done what it can under an order. From
// Draining on, it has also committed that.
type Ack struct {
	Epoch     uint64 `json:",string"`
	Process   string
	Partition int32
	Next      map[string]int64             // by input; past the records that the pause keeps waiting
	Waiting   map[string]int64             `json:",omitzero"` // by input: the least place of those records
	IsBlocked bool                         `json:",omitzero"` // it has records that it cannot take
	Time      int64                        // stream time
	Clocks    map[string]clocks.StoreClock `json:",omitzero"`
	Between   []string                     `json:",omitzero"` // see graph.Graph.Between
	// Survey is the digest of the last survey of a draining task, which has moved no clock. It is 0 if
	// the task waits for none.
	Survey uint64 `json:",string,omitzero"`
	// Outputs are the users' topics behind a task that has stopped.
	Outputs []string `json:",omitzero"`
	// Sorting is set if such a task is of graph.Graph.CutByTime.
	Sorting *Sorting `json:",omitzero"`
	// Chosen is set if such a task has a sink whose records choose their topics.
	Chosen *meta.Chosen `json:",omitzero"`
	// Remains is set if such a task has stopped for a request with End. 0.4.0 never sets it.
	Remains *progress.Remains `json:",omitzero"`
	// Reopens is set if such a task has stopped for a backfill, and runs exactly-once. 0.4.0 never
	// sets it.
	Reopens bool `json:",omitzero"`
	// Build is then buildinfo.Stamp of its instance. 0.7.0 never sets it.
	Build string `json:",omitzero"`
}

// Sorting has what a command needs to find a Request.Until for two versions.
type Sorting struct {
	Place int64 // the latest that the task has taken: see graph.Input.LeadsPause
	// Sources are those of its inputs that Build sorts, each with its order.Place.Source.
	Sources map[string]uint64 `json:",omitzero"`
	Delay   int64             `json:",omitzero"` // their graph.Sorting.Disorder
	Outputs []string          `json:",omitzero"` // see graph.Graph.OutputsBeforeSorting
}

func ackOf(entries map[string]cluster.Entry, task string) (a Ack, ok bool) {
	ok = json.Unmarshal(entries[ackPrefix+task].Value, &a) == nil
	return a, ok
}
