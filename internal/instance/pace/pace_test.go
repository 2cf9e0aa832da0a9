package pace

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine"
)

const (
	ms = time.Millisecond
	// A commit takes three requests of roundTrip. That is also the lead of a worker without work.
	roundTrip  = 10 * ms
	commitTime = 3 * roundTrip
)

// scene is a worker whose tasks are all alike, as a Pacer sees it.
type scene struct {
	config   Config
	worker   Worker
	task     Task
	tasks    int           // how many are like task
	progress Progress      // of the task; Next and Lag
	taken    int           // records in each interval
	arriving int           // in each interval
	work     time.Duration // in each interval
	timer    time.Duration // after the end of each commit, if not zero
	pacer    *Pacer
}

// newScene has the default settings and light traffic.
func newScene(change func(*scene)) *scene {
	s := &scene{
		config: Config{
			CommitEvery: defaultInterval, TransactionTimeout: 10 * time.Second, Instance: &Instance{},
			Adapts: true, IsExactlyOnce: true, OutputLingers: true,
			IsUpstream: func(from, to int) bool { return from == to },
		},
		worker: Worker{Now: time.Unix(1_800_000_000, 0)},
		task:   Task{Backlog: &Backlog{}, WaitsFor: engine.NoInput, HasUncommitted: true},
		tasks:  1, taken: 10, arriving: 10,
	}
	s.worker.Tasks = s
	change(s)
	s.pacer = New(s.config, s.worker.Now)
	return s
}

func (s *scene) Len() int        { return s.tasks }
func (s *scene) At(int) Task     { return s.task }
func (s *scene) HasQueued() bool { return false }
func (s *scene) Dirty() int64    { return 0 }

func (s *scene) NextTimer(latest time.Time) time.Time {
	if s.timer == 0 {
		return latest
	}
	return earlier(latest, s.worker.Now.Add(s.timer))
}

func (s *scene) pass(d time.Duration) { s.worker.Now = s.worker.Now.Add(d) }

// interval runs until the pacer wants a commit, commits, and returns how long the interval was.
func (s *scene) interval() time.Duration {
	p, began := s.pacer, s.worker.Now
	s.worker.Records = s.taken
	p.Worked(s.work)
	for p.UntilCommit(s.worker.Now, 0) > 0 {
		s.pass(p.UntilCommit(s.worker.Now, 0))
		p.Adapt(s.worker)
	}
	length, elapsed := s.worker.Now.Sub(began), p.Elapsed(s.worker.Now, 0)
	s.pass(commitTime)
	s.progress.Next += int64(s.taken)
	s.progress.Lag += int64(s.arriving - s.taken)
	s.task.Backlog.Committed(s.worker.Now, s.progress)
	commit := Commit{
		Outcome: exactlyonce.Outcome{Flush: roundTrip, Offsets: roundTrip, End: roundTrip},
		Elapsed: elapsed, Took: commitTime, Records: s.taken,
	}
	p.Committed(commit)
	p.PlanWakeUp(s.worker, commit)
	p.BeginInterval(s.worker.Now)
	p.Polled(s.worker, Poll{Records: 1})
	return length
}

// settle runs enough intervals for traffic to count as steady, and for a lag to count as a backlog.
func (s *scene) settle() (lastLength time.Duration) {
	for range 6 {
		lastLength = s.interval()
	}
	return lastLength
}

func backlog(s *scene) {
	s.taken, s.arriving, s.progress.Lag = 50_000, 0, 10_000_000
	s.task.IsReady, s.task.WaitsFor = true, engine.NoReason
}

func TestWhenAWorkerCommitsAndFetches(t *testing.T) {
	const extended, asleep = workPerCommit * commitTime, defaultInterval - roundTrip
	for name, c := range map[string]struct {
		change          func(*scene)
		interval, sleep time.Duration
	}{
		"light traffic":       {func(*scene) {}, 100 * ms, asleep},
		"with some work":      {func(s *scene) { s.work = 20 * ms }, 100 * ms, asleep - 20*ms},
		"with much work":      {func(s *scene) { s.work = 45 * ms }, 100 * ms, 0},
		"with a timer":        {func(s *scene) { s.timer = 40 * ms }, 100 * ms, 40*ms - roundTrip},
		"with a prompt task":  {func(s *scene) { s.task.IsPrompt = true }, 100 * ms, 0},
		"with a caller":       {func(s *scene) { s.worker.HasCaller = true }, 100 * ms, 0},
		"with a watcher":      {func(s *scene) { s.task.IsWatched = true }, 100 * ms, 0},
		"with large batches":  {func(s *scene) { s.worker.HasLargeBatches = true }, 100 * ms, 0},
		"with records to get": {func(s *scene) { s.task.WaitsFor = engine.Unfetched }, 100 * ms, 0},
		"in a pause":          {func(s *scene) { s.worker.IsResting = true }, 100 * ms, 0},
		"at-least-once":       {func(s *scene) { s.config.IsExactlyOnce = false }, 100 * ms, 0},
		"the user's interval": {func(s *scene) { s.config.Adapts = false }, 100 * ms, 0},
		"heavy traffic":       {func(s *scene) { s.taken, s.arriving = 5000, 5000 }, 100 * ms, 0},
		"many prompt tasks":   {func(s *scene) { s.task.IsPrompt, s.tasks = true, 80 }, 100 * ms, 8 * ms},

		"with a repartition topic": {func(s *scene) { s.config.Repartitions = true },
			100*ms - commitTime/2, asleep - commitTime/2},
		"heavy traffic with a repartition topic": {func(s *scene) {
			s.config.Repartitions, s.taken, s.arriving = true, 5000, 5000
		}, 100 * ms, 0},

		"a long MaxIdle": {func(s *scene) {
			s.config.MaxIdle, s.task.MayWaitForMaxIdle = 2*time.Second, true
		}, 100 * ms, asleep},
		"a short MaxIdle": {func(s *scene) {
			s.config.MaxIdle, s.task.MayWaitForMaxIdle = 200*ms, true
		}, 100 * ms, 20 * ms},
		"a short MaxIdle that no task waits for": {func(s *scene) { s.config.MaxIdle = 200 * ms }, 100 * ms, asleep},

		"a backlog":                     {backlog, extended, 0},
		"a backlog with a watcher":      {func(s *scene) { backlog(s); s.task.IsWatched = true }, 100 * ms, 0},
		"a backlog, the user's setting": {func(s *scene) { backlog(s); s.config.Adapts = false }, 100 * ms, 0},
		"a lag that is only the wait for MaxIdle": {func(s *scene) {
			backlog(s)
			s.progress.IsPacedByMaxIdle = true
		}, 100 * ms, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(c.change)
			interval := s.settle()
			if sleep := s.pacer.UntilFetch(s.worker); interval != c.interval || sleep != c.sleep {
				t.Errorf("an interval of %v with a sleep of %v, want %v and %v", interval, sleep, c.interval, c.sleep)
			}
		})
	}
}

// Without ordering, a task waits for MaxIdle once when an input runs empty, and then goes on.
func TestABacklogOutlastsOneWaitForMaxIdle(t *testing.T) {
	s := newScene(backlog)
	want := s.settle()
	s.task.IsReady, s.task.WaitsFor = false, engine.MaxIdle
	whileWaiting := s.interval()
	s.task.IsReady, s.task.WaitsFor = true, engine.NoReason
	if afterwards := s.interval(); whileWaiting != defaultInterval || afterwards != want || want == defaultInterval {
		t.Errorf("intervals of %v before the wait, %v during it, and %v after it", want, whileWaiting, afterwards)
	}
}

func TestOnlySteadyTrafficLetsAWorkerSleep(t *testing.T) {
	for name, disturb := range map[string]func(*scene){
		"a start":  func(s *scene) { s.pacer = New(s.config, s.worker.Now) },
		"an abort": func(s *scene) { s.pacer.Aborted() },
		"a lull":   func(s *scene) { s.pass(time.Second) },
	} {
		s := newScene(func(*scene) {})
		s.settle()
		disturb(s)
		var sleeps []bool
		for range 3 {
			s.pacer.BeginInterval(s.worker.Now)
			s.interval()
			sleeps = append(sleeps, s.pacer.UntilFetch(s.worker) > 0)
		}
		if want := []bool{false, false, true}; !slices.Equal(sleeps, want) {
			t.Errorf("after %s, the worker sleeps after each commit: %v, want %v", name, sleeps, want)
		}
	}
}

func TestAWorkerStaysAwakeForTheNextCaller(t *testing.T) {
	s := newScene(func(*scene) {})
	s.settle()
	s.pacer.Called(s.worker.Now)
	s.settle()
	if sleep := s.pacer.UntilFetch(s.worker); sleep != 0 {
		t.Errorf("soon after a caller, the worker sleeps for %v", sleep)
	}
	s.pass(callersLast)
	s.settle()
	if s.pacer.UntilFetch(s.worker) == 0 {
		t.Errorf("%v after a caller, the worker still does not sleep", callersLast)
	}
}

func TestWorkersThatNeedSurveysCommitTogether(t *testing.T) {
	instance := &Instance{}
	var commits []time.Time
	for _, offset := range []time.Duration{0, 30 * ms} {
		s := newScene(func(s *scene) { s.config.Instance = instance; s.pass(offset) })
		s.settle()
		s.pacer.Surveyed(s.worker.Now, roundTrip)
		s.interval()
		commits = append(commits, s.worker.Now.Add(s.pacer.UntilCommit(s.worker.Now, 0)))
	}
	if apart := commits[1].Sub(commits[0]); apart != 0 {
		t.Errorf("their next commits are %v apart", apart)
	}
}

func TestWhatEndsASleepAlsoLetsSurveysGo(t *testing.T) {
	for name, c := range map[string]struct {
		happen func(*scene)
		hold   time.Duration
	}{
		"nothing":       {func(*scene) {}, 90*ms + roundTrip/4},
		"a new timer":   {func(s *scene) { s.timer = 40 * ms }, 30*ms + roundTrip/4},
		"a caller":      {func(s *scene) { s.pacer.Called(s.worker.Now) }, 0},
		"large batches": {func(s *scene) { s.worker.HasLargeBatches = true }, 0},
		"a backlog":     {func(s *scene) { s.task.WaitsFor = engine.Unfetched }, 0},
	} {
		s := newScene(func(*scene) {})
		s.settle()
		c.happen(s)
		if hold := max(0, s.pacer.EarliestSurvey(s.worker).Sub(s.worker.Now)); hold != c.hold {
			t.Errorf("after %s, surveys wait for %v, want %v", name, hold, c.hold)
		}
	}
}

func TestPauseOfManyTasksOutlastsAFurtherPoll(t *testing.T) {
	s := newScene(func(s *scene) { s.task.IsPrompt, s.tasks = true, 80 })
	s.settle()
	s.pass(ms)
	s.pacer.Polled(s.worker, Poll{Records: 1, HasMore: true})
	if sleep := s.pacer.UntilFetch(s.worker); sleep != 7*ms {
		t.Errorf("the worker sleeps for %v, want the rest of 8 ms", sleep)
	}
}

// In light traffic a worker may have a round for each record.
func TestARoundAllocatesNothing(t *testing.T) {
	for name, change := range map[string]func(*scene){"light traffic": func(*scene) {}, "a backlog": backlog} {
		s := newScene(change)
		s.settle()
		round := func() {
			s.pacer.Adapt(s.worker)
			s.pacer.UntilFetch(s.worker)
			s.pacer.Polled(s.worker, Poll{Records: 1})
		}
		if n := testing.AllocsPerRun(10, round); n > 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}
