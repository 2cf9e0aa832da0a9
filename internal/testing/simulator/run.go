//go:build scenarios

package simulator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/processor"
)

// Cluster is the brokers on which a history runs.
type Cluster struct {
	Brokers []string // all of them, as they call themselves
	Dial    apptest.Dialer
	// Prefix begins the names of all topics, groups and transactions of the history on the brokers.
	Prefix string
	// IsVirtual says that the brokers are kfake, which commits in all partitions at once.
	IsVirtual bool
	// SetLeader gives a partition to one of Brokers. It is nil if leaders cannot be chosen.
	SetLeader func(topic string, partition int32, broker int) error
	// Compact makes a topic a compacted one, and compacts it now. If it is nil, no history ages.
	Compact func(topic string) error

	keepAlive func(group, member string) // see network
}

// Result is how a history has ended.
type Result struct {
	Failure  string // empty if there is none
	Story    []string
	Commands []string        // how each has ended
	Hits     map[string]bool // by the name of a fault of the network: whether it has changed anything
	Took     time.Duration   // on the history's clock
	IsVoid   bool            // the simulator's producer has missed its moment, so the results were not judged
	// With NewStrict: the nodes with state, and those of them that were compared with the reference.
	Stateful, Compared int
	Strict             catalog.StrictOutcome // empty unless the history is strict
	Accounts           []string              // of Faults: see catalog.Case.Accounts
}

// run is a history under way.
type run struct {
	*History
	Cluster
	ctx   context.Context // ends with the first failure, or with the history
	fail  context.CancelCauseFunc
	dir   string
	began time.Time
	net   *network

	producer     *kgo.Client
	admin        *kadm.Client
	outputs      *reader
	kept         *reader // see readResults
	database     database
	versions     versions
	isUnjudged   bool  // see versions
	endedAt      int64 // see catalog.Observed
	hasEndFailed bool  // as catalog.Case.ExpectsAtEnd allows
	wasCutOver   atomic.Bool
	wasReset     atomic.Bool
	hasBug       atomic.Bool   // see poison
	poisonsTaken atomic.Int64  // how often it has passed its source
	oldUntil     atomic.Int64  // until when a notice of old offsets is right, in ms
	attempts     atomic.Int64  // 0 before the callers: see declareAttempts
	flaw         catalog.Flaw  // see flawOf
	changes      sync.Map      // see changeOf
	took         time.Duration // until the last burst was written
	isFed        chan struct{} // is closed then
	times        timetable
	release      atomic.Pointer[release]
	growth       growth
	steps        steps
	twin         twin
	ordering

	moving, background sync.WaitGroup
	// These are locks that are held while time passes. Virtual time would stop at a mutex.
	starting, commanding, breaking    chan struct{}
	nextWork, nextCall, nextTrialCall atomic.Int64              // durations
	holds                             atomic.Int32              // of the producer
	calls, openCalls                  atomic.Int32              // of verbs: so far, and under way
	correction                        atomic.Pointer[rand.Rand] // of the move that comes after the verdict
	copyFault                         atomic.Pointer[copyFault]

	mu            sync.Mutex
	failure       error
	story         []string
	costs         *rand.Rand
	all           []*process
	live          string   // the application that writes the outputs
	retired       []string // applications that must not start again
	drops         []catalog.Drop
	alerts        []catalog.Alert
	noticeKinds   sync.Map // that instances of a strict case have had, by notice.Kind
	commands      []string
	savepoints    []*call // that have created one
	hinderedUntil time.Time
	lastChecks    []func() error
}

// Run runs a history, with the instances' disks in dir.
func Run(h *History, c Cluster, dir string) Result {
	if h.has(lostWritesMove) {
		defer diskimage.SetMinSize(1)()
	}
	if c.Prefix != "" {
		c.Dial = prefixed(c.Dial, c.Prefix)
	}
	s := &run{History: h, Cluster: c, dir: dir, began: time.Now(), live: c.Prefix + "app", net: newNetwork(c.Dial),
		costs: rand.New(rand.NewPCG(h.Seed, 4)), starting: make(chan struct{}, 1), commanding: make(chan struct{}, 1)}
	s.net.latency, s.isFed = h.Settings.Latency, make(chan struct{})
	if c.keepAlive != nil {
		s.net.keepAlive = func(group, member string) {
			c.keepAlive(group, member)
			s.noteStalledGroup(group)
		}
	}
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	s.isUnordered.Store(h.Settings.StartsUnordered)
	s.release.Store(h.firstRelease())
	s.growth = growth{Growth: h.Case.Growth(), isDue: make(chan struct{}), isDone: make(chan struct{})}
	if h.has(copyMove) {
		s.breaking = make(chan struct{}, 1)
		defer diskimage.SetMinSize(1)()
	}
	s.check(s.run())
	r := Result{Story: s.story, Commands: s.commands, Hits: s.net.heal(), Took: time.Since(s.began)}
	r.Compared, r.Stateful = s.compared, s.stateful
	r.Strict, r.IsVoid = s.strictOutcome, s.isVoid()
	if h.Simulation == Faults && !r.IsVoid {
		r.Accounts = h.Case.Accounts(s.keptRecords())
	}
	if s.isUnjudged {
		r.Commands = append(r.Commands, "dualrun cutover of versions that differ, so later nodes are not judged")
	}
	if s.failure != nil {
		r.Failure = s.failure.Error()
	}
	return r
}

func (s *run) run() (err error) {
	s.producer, err = s.client(kgo.TransactionalID(s.Prefix+"producer"), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer s.producer.Close()
	s.admin = kadm.NewClient(s.producer)
	if err := s.createTopics(); err != nil {
		return err
	}
	if s.outputs, err = s.newReader(s.topics(isOutput)); err != nil {
		return err
	}
	defer s.outputs.client.Close()
	defer func() {
		if s.kept != nil {
			s.kept.client.Close()
		}
	}()

	if s.Ages || s.has(backfillMove) {
		s.noteShapes(drawn, "", true)
	}
	s.feed()
	close(s.isFed)
	s.moving.Wait()
	if s.ctx.Err() == nil {
		s.check(s.settle())
	}
	if s.ctx.Err() == nil && s.Simulation == Commands {
		for _, in := range s.running(s.application()) {
			s.collectAlerts(in, in.App)
		}
		s.compared, s.stateful = s.Case.Strictness(s.observed())
		s.strictOutcome = s.Case.StrictOutcome(s.observed())
		s.judgeAtRest()
	}
	for _, check := range s.lastChecks {
		if s.ctx.Err() == nil {
			s.check(check())
		}
	}
	s.followSteps()
	r := s.correction.Load()
	if r != nil && s.ctx.Err() == nil {
		s.correct(r)
	}
	if s.Settings.Callers && s.ctx.Err() == nil {
		s.stop("")
		s.check(s.judgeStopped())
		s.call(rand.New(rand.NewPCG(s.Seed, 1<<32)))
	}
	if s.endsInput() && s.ctx.Err() == nil {
		s.check(s.endInput())
	}
	ages := s.Ages && s.Compact != nil
	if ages && s.ctx.Err() == nil {
		s.age()
	}
	if s.ctx.Err() != nil {
		s.tellHealth()
	}
	s.fail(nil)
	s.net.heal()
	s.stop("")
	s.background.Wait()
	if s.Settings.Callers || ages || s.hasEndFailed {
		return nil
	}
	return s.judgeStopped()
}

func (s *run) judgeStopped() error {
	if _, err := s.readResults(); err != nil || s.correction.Load() != nil {
		return err
	}
	if err := s.judge(); !errors.Is(err, catalog.ErrMissing) { // nobody reads what the last commits send
		return err
	}
	return nil
}

// feed starts the application, writes the bursts, and begins the moves that follow each.
func (s *run) feed() {
	bursts := s.Case.Bursts
	backlog, begun := s.backlog(), 0
	var started, due time.Time
	// A dual run from the earliest offsets would read these records, and rightly so.
	if !s.has("dual run") && !s.check(s.write(s.Case.BeforeStart())) {
		return
	}
	for i, b := range bursts {
		if s.Case.IsLive() {
			s.awaitGrowth(i)
			s.sleep(time.Until(s.momentOf(i)))
		} else if i > backlog {
			due = due.Add(b.Pause)
			s.awaitTurn(due, b.Pause)
			due = due.Add(s.awaitGrowth(i))
		}
		if i >= backlog && s.Settings.Ragged > 0 {
			s.fray(rand.New(rand.NewPCG(s.Seed, uint64(5+i))))
		}
		if err := s.write(s.Case.OnWire(i)); err != nil || s.ctx.Err() != nil {
			s.check(err)
			return
		}
		s.tell("burst %d, %d records", i, len(b.Records))
		s.noteBurst(i)
		if i < backlog {
			continue
		}
		if i == backlog {
			if i == len(bursts)-1 && s.Settings.StartsAfter > 0 {
				s.sleep(s.Settings.StartsAfter)
			}
			s.check(s.startTwin())
			started, due = time.Now(), time.Now()
			for range 1 + s.Settings.MoreInstances {
				s.start(s.application(), "")
			}
			s.times.disturb(s.began, time.Since(s.began)+afterStart)
			s.check(s.awaitLoad())
		}
		s.took = time.Since(started)
		for ; begun < len(s.Moves) && (s.Moves[begun].Burst <= i || i == len(bursts)-1); begun++ {
			m := s.Moves[begun]
			if m.Burst < backlog { // else all these moves would come before the first commit
				m.After += time.Duration(m.Burst) * 3 * time.Second / time.Duration(backlog)
			}
			s.begin(m)
		}
	}
}

// awaitTurn waits until a burst is due. After an outage the producer catches up, at twenty times
// its usual speed.
func (s *run) awaitTurn(due time.Time, pause time.Duration) {
	s.sleep(max(time.Until(due), min(pause/20, time.Second)))
	for s.holds.Load() > 0 && s.sleep(50*ms) {
	}
}

// holdProducer keeps bursts back until release is called, unless the case relies on their moments.
func (s *run) holdProducer() (release func()) {
	if s.reliesOnMoments() {
		return func() {}
	}
	s.holds.Add(1)
	return func() { s.holds.Add(-1) }
}

func (s *run) begin(m Move) {
	k := kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.name == m.Kind })]
	switch m.Kind {
	case backfillMove:
		k.do = alone(func(s *run, r *rand.Rand) { s.backfill(r, m.Edit) })
	case repairMove:
		k.do = alone((*run).repairBug)
	case deployMove:
		k.do = alone(func(s *run, r *rand.Rand) { s.deploy(r, m.Edit) })
	}
	s.moving.Go(func() {
		if s.sleep(m.After) {
			began := time.Now()
			k.do(s, rand.New(rand.NewPCG(m.Seed, 0)))
			s.times.disturb(began, time.Since(began)+afterFault)
		}
	})
}

const (
	// staysRight is how long results must be right and complete. It allows for a nudge.
	staysRight = 15 * time.Second
	// commits is added to the patience of a case. At-least-once, they are half a minute apart.
	commits = time.Minute
	// recovery is how long instances may take to get their tasks, after the sessions of the dead.
	recovery = 3 * time.Minute
	// longest limits the wait for an application that never stops sending.
	longest = 30 * time.Minute
	// longestForMissing replaces it while results are missing, and new ones still come.
	longestForMissing = 2 * time.Hour
)

// settle waits until nothing has changed for long enough, and returns the verdict.
func (s *run) settle() error {
	if len(s.running(s.application())) == 0 {
		s.start(s.application(), "")
	}
	s.tell("all bursts and moves are over")
	began, lastResult, limit := time.Now(), time.Now(), longest
	verdict, changed, progress, wasCaughtUp := sync.OnceValue(s.judge), began, int64(-1), false
	for s.sleep(2 * time.Second) {
		hasNew, err := s.readResults()
		if err != nil {
			return err
		}
		if hasNew {
			lastResult = time.Now()
		}
		records, isCaughtUp := s.progress()
		// An abort takes back a nudge, whose wait then begins anew.
		if hasNew || records != progress || isCaughtUp != wasCaughtUp || s.net.hasStruckSince(changed) {
			verdict, changed, progress, wasCaughtUp = sync.OnceValue(s.judge), time.Now(), records, isCaughtUp
		}
		wait := s.settlingTime()
		if !isCaughtUp {
			wait = s.Case.Patience + recovery
		} else if time.Since(changed) >= wait && errors.Is(verdict(), catalog.ErrMissing) { // a verdict is costly
			wait = s.Case.Patience + commits
		}
		isOverdue := time.Since(began) > limit
		mayWaitOn := limit == longest && time.Since(lastResult) < commits
		switch {
		case isOverdue && mayWaitOn && errors.Is(verdict(), catalog.ErrMissing):
			limit = longestForMissing // with one call at a time, the pairs of a join take long
		case isOverdue:
			return errors.Join(fmt.Errorf("the application is still busy %v after the last burst", limit), verdict())
		case time.Since(changed) < wait:
		case !isCaughtUp && verdict() == nil:
			return fmt.Errorf("the application has not read its input, or is not ready, %v after its last record", wait)
		default:
			return s.judge()
		}
	}
	return nil
}

// progress returns how many records the instances have processed, and whether they have nothing
// left to read.
func (s *run) progress() (records int64, isCaughtUp bool) {
	all := s.running(s.application())
	isCaughtUp = len(all) > 0
	for _, in := range all {
		h := in.App.Health()
		records += h.Records
		isCaughtUp = isCaughtUp && h.Ready && !slices.ContainsFunc(h.Tasks, func(t kolk.TaskHealth) bool { return t.Lag > 0 })
	}
	return records, isCaughtUp
}

func (s *run) observed() catalog.Observed {
	s.mu.Lock()
	drops, alerts := slices.Clone(s.drops), slices.Clone(s.alerts)
	s.mu.Unlock()
	o := catalog.Observed{Drops: drops, Took: s.took,
		WasCutOver: s.wasCutOver.Load(), Backlog: s.backlog(), WasUnsteady: s.wasUnsteady,
		WasPausedAtEnd: s.wasPausedAtEnd.Load(), HaveInputsChanged: slices.ContainsFunc(s.extras(), catalog.Extra.HasInput),
		WasUnordered: s.Settings.StartsUnordered || s.has(switchMove), Timing: s.timing(), Extras: s.extras(),
		Drains: s.drains.all(), Alerts: alerts, EndedAt: s.endedAt}
	for _, r := range s.outputs.records {
		o.Outputs = append(o.Outputs, catalog.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value,
			Time: r.Timestamp.UnixMilli()})
	}
	return o
}

// dropped notes a drop. An instance that was killed is dead, whatever its goroutines still do.
func (s *run) dropped(in *process, d kolk.Drop) {
	if slices.ContainsFunc(s.extras(), func(x catalog.Extra) bool { return x.Name == d.Node }) {
		s.tell("%s: %s drops a record of %d as %s", in.name, d.Node, d.Time.UnixMilli(), d.Reason)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	isLetter := d.Reason == processor.Skipped && s.has(lettersMove) && d.Time.UnixMilli() == s.Case.Oldest()
	if !in.isKilled.Load() && !isLetter && s.flawOf(in.application).Topic == "" {
		s.drops = append(s.drops, catalog.Drop{Node: d.Node, Reason: d.Reason, Time: d.Time.UnixMilli()})
	}
}

// application returns the name of the application that writes the outputs.
func (s *run) application() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.live
}

func (s *run) isRetired(application string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.retired, application)
}

// lastly adds a check for the time when all moves are over.
func (s *run) lastly(check func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastChecks = append(s.lastChecks, check)
}

// check fails the history if err is not nil, and reports whether it is. The first failure counts.
func (s *run) check(err error) bool {
	if err == nil {
		return true
	}
	s.mu.Lock()
	isFirst := s.failure == nil
	if isFirst {
		s.failure = err
	}
	s.mu.Unlock()
	if isFirst {
		s.tell("the history fails")
		s.fail(err)
	}
	return false
}

// sleep waits for d, and reports whether the history goes on.
func (s *run) sleep(d time.Duration) bool { return sleep(s.ctx.Done(), d) }

// tell adds a line to the story.
func (s *run) tell(format string, args ...any) {
	line := fmt.Sprintf("%8.3f ", time.Since(s.began).Seconds()) + fmt.Sprintf(format, args...)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.story = append(s.story, line); os.Getenv("KOLK_LOG") != "" {
		fmt.Fprintln(os.Stderr, line)
	}
}
