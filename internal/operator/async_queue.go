package operator

import (
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/operator/calls"
	"github.com/kolkstreams/kolk/processor"
)

const (
	// recordsPerCall is how many records memory has for each call that may run. The further ones
	// keep the calls busy during a commit, and behind a slow one.
	recordsPerCall = 4
	// callBytes bounds the memory of these records.
	callBytes = 32 << 20
)

// callQueue has the records of a lookup whose results were not sent. It is an inflight.Caller.
//
// The oldest ones are in memory, and their calls are under way. They are stored only if a commit
// comes first. The backlog is only in the store: what a former owner has left, and what one input
// record or one step has made too much.
type callQueue struct {
	waitingRows
	AsyncOptions
	pool    *calls.Pool
	call    *inflight.Call           // its registration with the task
	prepare func(*pendingCall) error // sets Do and send
	skipped *drops.Counter
	// isBlocking is set if a new record waits for its call: see graph.Blocking. So it does in tests
	// and recomputations, whose results must not depend on the speed of calls.
	isBlocking bool
	inOrder    bool // all results keep their order, not only those of one key

	inMemory   map[uint64]*pendingCall
	sourceKeys map[hash128]int // how many of them have each pendingCall.sourceKey
	bytes      int
	last       map[string]*pendingCall // by lane
	first      *pendingCall            // the oldest in memory, if inOrder
	ready      []*pendingCall          // whose results can be sent
	// The backlog has the numbers from loaded to before next.
	loaded, next uint64
	// backlogHold and backlogSince are no later than the hold and the Since of the backlog's first
	// record.
	backlogHold, backlogSince int64
	backlogFrom               map[int]int64 // its first offsets, by input; nil if a former owner has left it
	watermark                 *int64        // of the node's input
	lastHold                  int64
}

func newCallQueue(
	t *engine.Context, n *graph.Node, store string, o AsyncOptions, prepare func(*pendingCall) error,
) (q *callQueue, err error) {
	env := t.Env()
	_, blocks := t.Sub.Blocks(n)
	q = &callQueue{AsyncOptions: o, prepare: prepare, isBlocking: blocks || env.Wake == nil && env.Delay == nil,
		skipped: t.Drops().Of(n, string(processor.Skipped)), sourceKeys: make(map[hash128]int),
		inMemory: make(map[uint64]*pendingCall), last: make(map[string]*pendingCall)}
	if q.waitingRows, err = openWaitingRows(t, n, store); err != nil {
		return nil, err
	}
	// Calls that an abort has left behind still count against the limit.
	q.pool = t.Calls().Lasting(n, func() any { return calls.New(env.Context, o.Limits, env.Wake) }).(*calls.Pool)
	q.call, q.watermark = t.Clocks().AddCaller(n, q)
	q.inOrder = q.call.FeedsState()
	t.OnBegin(q.begin)
	t.OnClose(func() error {
		q.pool.Cancel()
		return nil
	})
	return q, nil
}

func (q *callQueue) begin() error {
	for name, value := range q.rows.RangeBackward("\x00", "\x01") {
		q.next, q.backlogHold = q.parse(name, value).number+1, q.task.Clocks().StoredHold(q.call)
		break
	}
	for name, value := range q.rows.Range("\x00", "\x01") {
		q.backlogSince = q.parse(name, value).row.Since
		break
	}
	return nil
}

func (q *callQueue) Since() int64 {
	switch {
	case q.first != nil:
		return q.first.row.Since
	case q.hasBacklog():
		return q.backlogSince
	}
	return never
}

func (q *callQueue) Hold() int64 {
	switch {
	case q.first != nil:
		return q.first.hold
	case q.hasBacklog():
		return q.backlogHold
	}
	return never
}

func (q *callQueue) FirstOffset(input int) int64 {
	first := int64(never)
	if at, ok := q.backlogFrom[input]; q.hasBacklog() && (ok || q.backlogFrom == nil) {
		first = at
	}
	for _, c := range q.inMemory {
		for i, offset := range c.from {
			if i == input {
				first = min(first, offset)
			}
		}
	}
	return first
}

func (q *callQueue) parse(name string, value []byte) *pendingCall {
	c, err := parsePendingCall([]byte(name), value)
	q.must([]byte(name), err)
	return c
}

// backlogOrigins returns backlogFrom as origins of a call; nil if they are not known.
func (q *callQueue) backlogOrigins() []int64 {
	if _, isUnknown := q.backlogFrom[-1]; isUnknown || q.backlogFrom == nil {
		return nil
	}
	all := slices.Repeat([]int64{never}, len(q.task.Sub.Inputs))
	for i, offset := range q.backlogFrom {
		all[i] = offset
	}
	return all
}

func (q *callQueue) hasBacklog() bool { return q.loaded < q.next }

func (q *callQueue) hasRoom() bool {
	return len(q.inMemory)/recordsPerCall < q.AtOnce && q.bytes < callBytes
}

func (q *callQueue) IsEmpty() bool { return len(q.inMemory) == 0 && !q.hasBacklog() }

func (q *callQueue) HasKey(key []byte) bool {
	return q.hasBacklog() || q.sourceKeys[hash128{}] > 0 || q.sourceKeys[murmur3(key)] > 0
}

// countKey notes that a record has entered memory, or left it.
func (q *callQueue) countKey(c *pendingCall, by int) {
	key := c.sourceKey()
	q.sourceKeys[key] += by
	if q.sourceKeys[key] == 0 {
		delete(q.sourceKeys, key)
	}
}

// IsFull also lets the records that a former owner has stored go before the first blocking call.
func (q *callQueue) IsFull() bool {
	return q.hasBacklog() || !q.hasRoom() || q.isBlocking && !q.IsEmpty()
}

func (q *callQueue) CanGoOn() bool {
	return len(q.ready) > 0 || q.pool.HasEnded() || q.hasBacklog() && q.hasRoom()
}

func (q *callQueue) IsStuck() bool { return q.pool.IsStuck() }

func (q *callQueue) Trouble() (problem, remedy string) { return q.pool.Trouble() }

// add takes a record.
func (q *callQueue) add(r *engine.Rec, key, value []byte) {
	c := newPendingCall(q.task, r, key, value, q.IsRekeyed)
	if r.Input < 0 {
		c.origins = q.task.Clocks().CallOrigins(q.node)
	}
	q.lastHold = max(q.lastHold, *q.watermark)
	c.hold, c.row.Since = q.lastHold, q.task.Clocks().CallTime(q.lastHold)
	if !q.accepts(r, key, q.prepare(c)) { // a row that cannot be decoded would stop each later owner
		return
	}
	if c.number = q.next; q.IsFull() {
		if !q.hasBacklog() {
			q.backlogHold, q.backlogSince, q.backlogFrom = c.hold, c.row.Since, make(map[int]int64)
		}
		for i, offset := range c.from {
			if at, ok := q.backlogFrom[i]; q.backlogFrom != nil && (!ok || offset < at) {
				q.backlogFrom[i] = offset
			}
		}
		q.next++
		q.put(c.name(), c.value(), c.row.Time)
		return
	}
	q.next, q.loaded = q.next+1, q.next+1
	for q.start(c, q.isBlocking); q.isBlocking && len(q.ready) > 0; {
		saved := *r
		*r = q.ready[0].rec()
		q.sendFirst(r)
		*r = saved
	}
}

// laneOf returns what the records have in common whose results keep their order.
func (q *callQueue) laneOf(c *pendingCall) (lane []byte, ok bool) {
	if q.inOrder {
		return nil, true
	}
	return c.key, c.key != nil
}

func (q *callQueue) start(c *pendingCall, waits bool) {
	q.inMemory[c.number], q.bytes, c.Owner = c, q.bytes+c.size(), c
	q.countKey(c, 1)
	if lane, ok := q.laneOf(c); ok {
		if before := q.last[string(lane)]; before != nil {
			before.behind, c.follows = c, true
		} else if q.inOrder {
			q.first = c
		}
		q.last[string(lane)] = c
	}
	switch env := q.task.Env(); {
	case env.Wake != nil && waits:
		limit := time.Duration(never)
		if env.MayBlock != nil {
			limit = env.MayBlock()
		}
		if !q.pool.Await(&c.Call, limit, !env.KeepsAborted) { // at-least-once, an abort repeats results
			return // IsFull holds the task until the call has ended
		}
	case env.Wake != nil:
		q.pool.Start(&c.Call)
		return
	case env.Delay != nil && !waits:
		q.pool.Run(&c.Call)
		env.Delay(func() { q.end(c) })
		return
	default:
		q.pool.Run(&c.Call)
	}
	q.end(c)
}

func (q *callQueue) end(c *pendingCall) {
	if c.hasEnded = true; !c.follows {
		q.ready = append(q.ready, c)
	}
}

func (q *callQueue) GoOn() {
	if q.pool.HasEnded() {
		for _, c := range q.pool.Take() {
			q.end(c.Owner.(*pendingCall))
		}
	}
	r := q.task.Current().Rec()
	if len(q.ready) == 0 { // so the backlog is read in runs
		q.load(r)
		return
	}
	*r = q.ready[0].rec()
	q.task.Clocks().BeginResult(q.ready[0].row.Since, q.ready[0].arrival)
	q.sendFirst(r)
}

// load starts the calls of the backlog for which there is room.
func (q *callQueue) load(r *engine.Rec) {
	if !q.hasBacklog() || !q.hasRoom() {
		return
	}
	*r = engine.Rec{Input: -1}
	q.task.Current().SetNode(q.node)
	for name, value := range q.rows.Range(string(callPrefix(q.loaded)), "\x01") {
		c := q.parse(name, value)
		q.loaded, c.hold, c.input = c.number+1, q.backlogHold, -1
		q.backlogSince, c.arrival = c.row.Since, c.row.Time
		if c.row.Partition == q.task.Partition { // else a savepoint has moved the row
			c.input = q.task.Readers().InputOf(c.row.Topic)
		}
		if c.input < 0 {
			c.origins = q.backlogOrigins()
		}
		*r = c.rec()
		if !r.Kept && q.task.Readers().IsSkipped(r) {
			q.task.Clocks().BeginResult(c.row.Since, c.arrival)
			q.rows.Delete(name)
			q.skipped.Drop(r)
			return
		}
		q.must([]byte(name), q.prepare(c))
		if q.start(c, false); !q.hasRoom() || !q.hasBacklog() || c.hasEnded {
			return
		}
	}
	q.loaded = q.next
}

// sendFirst sends the first result that is ready. r is its context.
func (q *callQueue) sendFirst(r *engine.Rec) {
	c := q.ready[0]
	q.ready[0], q.ready = nil, q.ready[1:]
	delete(q.inMemory, c.number)
	q.countKey(c, -1)
	q.bytes -= c.size()
	if q.inOrder {
		q.first = c.behind
	}
	if next := c.behind; next != nil {
		if next.follows, c.behind = false, nil; next.hasEnded {
			q.ready = append(q.ready, next)
		}
	} else if lane, ok := q.laneOf(c); ok {
		delete(q.last, string(lane))
	}
	if q.task.Current().SetNode(q.node); c.isStored {
		q.rows.Delete(string(c.name()))
	}
	for input, offset := range c.from {
		q.call.NoteResult(input, offset)
	}
	c.send(r)
}

func (q *callQueue) Save() {
	for _, number := range slices.Sorted(maps.Keys(q.inMemory)) {
		if c := q.inMemory[number]; !c.isStored {
			q.put(c.name(), c.value(), c.row.Time)
			c.isStored = true
		}
	}
}
