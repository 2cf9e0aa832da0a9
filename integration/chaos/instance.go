package chaos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/topology"
)

// Guarantees has the guarantees by their names in Kafka.
const (
	ExactlyOnce = "exactly_once"
	AtLeastOnce = "at_least_once"
)

// Spec configures an instance.
type Spec struct {
	Brokers     []string
	Application string
	Job         string
	StateDir    string
	Guarantee   string
	InstanceID  string // of a static member; empty for a dynamic one
	IsWatched   bool   // standbys notice its death before the session timeout
	Workers     int
	Standbys    int
	CopyStores  bool
	AllImages   bool // stores of any size have images
	Session     time.Duration
	Commit      time.Duration
	Checkpoint  time.Duration
	Memory      int64  // for stores, in bytes; zero means 128 MiB
	Seen        string // file for the counters of its meter

	LongIntervals bool // the default commit interval grows as in a backlog
}

// Event is a message from an instance. The instance prints each one as a line of JSON.
type Event struct {
	Event    string // ready, first, task, checkpoint, copying, failed; of a broker: listening
	At       time.Time
	Task     string           `json:",omitempty"`
	State    string           `json:",omitempty"` // state of the task
	Restored map[string]int64 `json:",omitempty"` // with ready: changelog records read, by task and store
	Entries  map[string]int64 `json:",omitempty"` // with ready: rows by store
	Error    string           `json:",omitempty"`
	Address  string           `json:",omitempty"`
}

// reporter writes events and implements Meter.
type reporter struct {
	*tally
	mu     sync.Mutex
	out    *json.Encoder
	isSlow atomic.Bool
}

// After SIGUSR1, each call of the meter takes slowCall, for the time slowFor.
const slowCall, slowFor = 10 * time.Millisecond, 5 * time.Second

func (r *reporter) slowOnSignal() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	for range signals {
		r.isSlow.Store(true)
		time.Sleep(slowFor)
		r.isSlow.Store(false)
	}
}

// Seen implements Meter.
func (r *reporter) Seen(slot int) {
	r.tally.Seen(slot)
	if r.isSlow.Load() {
		time.Sleep(slowCall)
	}
}

func (r *reporter) tell(e Event) {
	e.At = time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	// If the parent process has ended, the kernel kills the instance too. So nobody needs an event
	// that cannot be written.
	_ = r.out.Encode(e)
}

// First implements Meter.
func (r *reporter) First(task string) { r.tell(Event{Event: "first", Task: task}) }

func (r *reporter) hooks() *kolk.Hooks {
	return &kolk.Hooks{
		OnTask: func(task string, _, to kolk.TaskState) { r.tell(Event{Event: "task", Task: task, State: to.String()}) },
		OnCheckpoint: func(task string, _ int, _ time.Duration, err error) {
			if err == nil {
				r.tell(Event{Event: "checkpoint", Task: task})
			}
		},
	}
}

// ready returns the event of an application that has restored its tasks.
func ready(h kolk.Health) Event {
	e := Event{Event: "ready", Address: h.URL, Restored: make(map[string]int64), Entries: make(map[string]int64)}
	for _, t := range h.Tasks {
		for _, p := range t.Restores {
			e.Restored[t.Task+" "+p.Store] += p.Records
		}
		for _, s := range t.Stores {
			e.Entries[s.Name] += s.Entries
		}
	}
	return e
}

// RunInstance runs a job, or another program, until ctx ends, and reports to out.
func RunInstance(ctx context.Context, s Spec, out io.Writer) error {
	if s.AllImages {
		diskimage.SetMinSize(1)
	}
	p, err := newProgram(s.Job, s.Application)
	if err != nil {
		return err
	}
	counters, err := openTally(s.Seen, p.Slots())
	if err != nil {
		return err
	}
	r := &reporter{tally: counters, out: json.NewEncoder(out)}
	go r.slowOnSignal()
	t, err := p.Topology(r)
	if err != nil {
		return err
	}
	c := kolk.Config{
		Application: s.Application, Brokers: s.Brokers, StateDir: s.StateDir, InstanceID: s.InstanceID, Workers: s.Workers,
		SessionTimeout: s.Session, CommitEvery: s.Commit, CheckpointEvery: s.Checkpoint, Standbys: s.Standbys,
		Memory: cmp.Or(s.Memory, 128<<20), MinFreeDisk: 1 << 20,
		InternalTopics: kolk.InternalTopics{Config: map[string]string{"retention.ms": "-1"}},
		Logger:         slog.New(slog.NewTextHandler(os.Stderr, nil)), Hooks: r.hooks(),
	}
	c.HTTP = httpConfig(s.IsWatched)
	if s.Guarantee == AtLeastOnce {
		c.Guarantee = kolk.AtLeastOnce
	}
	if s.CopyStores {
		r.copyStores(&c)
	}
	err = r.runApp(ctx, t, c, s.LongIntervals)
	// A start gives up after a minute. On a busy machine, a killed broker can be gone for longer.
	for errors.Is(err, kolk.ErrUnreachable) && ctx.Err() == nil {
		err = r.runApp(ctx, t, c, s.LongIntervals)
	}
	if err != nil {
		r.tell(Event{Event: "failed", Error: err.Error()})
		return errors.Join(fmt.Errorf("run %s", s.Application), err)
	}
	return nil
}

// runApp runs a topology until ctx ends, and reports when it is ready.
func (r *reporter) runApp(ctx context.Context, t *topology.Topology, c kolk.Config, feignsBacklog bool) error {
	app, err := kolk.New(t, c)
	if err != nil {
		return err
	}
	settings := host.Of(app).Settings()
	settings.FeignsBacklog = feignsBacklog
	host.Of(app).Settings = func() instance.Config { return settings }
	ended := make(chan error, 1)
	go func() { ended <- app.Run(ctx) }()
	if err := app.WaitReady(ctx); err == nil {
		r.tell(ready(app.Health()))
	}
	return <-ended
}
