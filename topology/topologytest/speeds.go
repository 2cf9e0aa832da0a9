package topologytest

import (
	"math/rand/v2"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/store/memstore"
)

// RandomSpeeds makes the driver read like an application that starts on topics with many old
// records. The records that the test sends wait until Driver.CatchUp. Then each task reads its
// partitions at its own speed and commits at random moments. Sometimes a transaction is aborted, or
// a task crashes or loses its disk. The same seed always gives the same run.
//
// If the results are the same for every seed, they do not depend on the order in which partitions
// are read.
func RandomSpeeds(seed uint64) Option {
	return option(func(o *options) { o.random, o.seed = true, seed })
}

// speeds is the state of a driver with RandomSpeeds.
type speeds struct {
	*rand.Rand
	speed map[*graph.Sub][]int // by partition: largest number of records that a task reads in one turn
	asks  bool                 // every task asks for a survey in this round
	ahead int64                // engine.Env.AheadRecords of tasks that wait for others
}

// sentRecord is a record that the open transaction has written.
type sentRecord struct {
	topic string
	entry *entry
}

// setbacks counts the failures in a row that have taken a task back to the same offsets. It must
// fetch the records that wait there anew each time, and a slow task would never get to their end.
type setbacks struct {
	offsets []int64
	count   int
}

const mostSetbacks = 20

// patientTurns is for how many turns in a row a task that can take no record fetches at its own
// speed. After that it gets faster. A sorted input holds all records of the delay, and a slow task
// would otherwise take a turn for each of them after every failure.
const patientTurns = 100

func (s *setbacks) note(offsets []int64) {
	if !slices.Equal(offsets, s.offsets) {
		*s = setbacks{offsets: offsets}
	}
	s.count++
}

func (s *setbacks) areTooMany() bool { return s.count > mostSetbacks }

func newSpeeds(d *Driver) *speeds {
	s := &speeds{Rand: rand.New(rand.NewPCG(d.opts.seed, 0)), speed: make(map[*graph.Sub][]int)}
	s.ahead = 1 << s.IntN(5)
	return s
}

// CatchUp reads all records that the test has sent, and what Advance has brought about. A test
// needs it with RandomSpeeds, or before it looks at a side effect of records that wait to be
// sorted.
func (d *Driver) CatchUp() {
	d.t.Helper()
	defer d.change()()
	d.release()
	d.catchUp(d.anySpeed)
}

func (d *Driver) anySpeed() int { return 1 << d.speeds.IntN(11) }

// catchUp is CatchUp. speed returns the speed of one task: see speeds.
func (d *Driver) catchUp(speed func() int) {
	d.t.Helper()
	if d.speeds == nil || d.failed {
		return
	}
	d.feedGlobals() // as an application does before it starts its tasks
	for _, s := range d.graph.Subs {
		d.speeds.speed[s] = nil
		for range s.Tasks(Application, d.count) {
			d.speeds.speed[s] = append(d.speeds.speed[s], speed())
		}
	}
	for i := 0; d.settled == 0 && i < len(d.tasks); i++ {
		d.group.BeginLoads(&d.tasks[i].Task)
	}
	for quiet := 0; quiet < 4 && !d.failed; quiet++ { // quiet counts rounds without work, plus one
		// A task may only wait for another limit or watermark. So in the round after one without work,
		// all tasks ask. If there is no work then either, nothing is left to read.
		d.speeds.asks = quiet > 1
		for _, i := range d.speeds.Perm(len(d.tasks)) {
			if d.turn(i) {
				quiet = 0
			}
		}
		if d.endSomeCalls() {
			quiet = 0
		}
	}
	d.pending, d.kept, d.settled = nil, len(d.drops), d.sends
}

// turn lets a task read and process some records. Then the task commits, fails or goes on. turn
// reports whether there was anything to do.
func (d *Driver) turn(i int) (did bool) {
	d.t.Helper()
	t := d.tasks[i]
	d.running, t.Env().Yield = t, d.opts.yield
	r := d.speeds
	speed, extra := r.speed[t.Sub][t.Partition], max(0, t.idleTurns-patientTurns)
	for _, in := range t.Started {
		l, pos := d.log(t.Sub.Inputs[in].Full(Application)), t.Inputs().Position(in)
		if end := l.end(t.Partition); pos < end {
			to := min(end, pos+1+int64(r.IntN(speed))+extra)
			if t.setbacks.areTooMany() {
				to = end
			}
			t.Add(in, l.from(t.Partition, pos, to), to, end)
			did = did || d.graph.IsOrdered // a task may have to fetch much before it can take a record
		}
	}
	if r.asks || r.IntN(2) == 0 {
		_, _, err := d.group.Survey(d.graph, &t.Task)
		d.check(err)
	}
	n, err := t.Run(1 + r.IntN(speed))
	if !d.check(err) {
		return false
	}
	if n > 0 {
		t.idleTurns = 0
	} else if did {
		t.idleTurns++
	}
	if !t.HasUncommitted() {
		return did || n > 0
	}
	switch chance := r.IntN(40); {
	case chance == 0:
		d.abort(t)
	case chance == 1:
		d.commitAlone(t, false)
		d.reopen(i, false)
	case chance == 2:
		d.commitAlone(t, true)
		d.reopen(i, true)
	case chance < 20:
		d.commitAlone(t, true)
	}
	return true
}

// commitAlone commits the transaction of one task.
func (d *Driver) commitAlone(t *task, acknowledged bool) {
	d.t.Helper()
	if !d.check(t.Prepare()) {
		return
	}
	d.commitTask(t, -1, acknowledged)
}

// abort aborts the transaction of one task.
func (d *Driver) abort(t *task) {
	d.t.Helper()
	t.sent, t.drops = nil, nil
	d.check(t.Rollback())
	t.setbacks.note(t.Inputs().CommittedOffsets())
}

// cheapRestore is the most changelog records of a task that loses its disk whenever the seed says
// so. Beyond that, they must have doubled since the last loss. Otherwise the restores would take
// time that grows with the square of the input.
const cheapRestore = 1000

// changelogLength returns the number of records in the changelogs of a task.
func (d *Driver) changelogLength(t *task) (n int64) {
	for _, decl := range t.Sub.Stores {
		_, end := d.changelog(decl, t.Partition)
		n += end
	}
	return n
}

// reopen opens a task again. With wipe its disk is empty, within the limit of cheapRestore.
func (d *Driver) reopen(i int, wipe bool) {
	d.t.Helper()
	previous := d.tasks[i]
	t := &task{disk: previous.disk, commits: previous.commits, setbacks: previous.setbacks, restored: previous.restored}
	if n := d.changelogLength(previous); wipe && (n <= cheapRestore || n >= 2*t.restored) {
		t.disk, t.restored = memstore.NewDisk(), n
	}
	if !d.check(d.open(t, previous.Sub, previous.Partition)) {
		return
	}
	t.setbacks.note(t.Inputs().CommittedOffsets())
	d.tasks[i] = t
}
