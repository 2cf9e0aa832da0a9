package scale

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/wait"
)

// maxBacklog bounds the disk space of a backlog and its changelog records.
const maxBacklog = 3_000_000

// plan says what happens in a turn.
type plan struct {
	name, scenario   string
	rows, partitions int
	cache            int    // MiB of page cache; 0 for that of the machine
	goLimit          int    // MiB; 0 for kolk's defaults
	container        int    // MiB of a cgroup's limit; 0 for none
	isKolkOnly       bool   // kolk is compared with itself
	isPacked         bool   // see load
	first            string // name of the figures of the start, with its restore
	then             func(*turn)
}

// turn is the life of one process, on topics and state of its own. The first failure ends ctx, and
// all later steps return at once.
type turn struct {
	*session
	plan
	ctx        context.Context
	fail       context.CancelCauseFunc
	product    string
	contender  bench.Contender // for a second process
	run        int
	job        *bench.Job
	process    *bench.Process
	load       *load
	ledger     ledger
	byKey      kgo.TopicPartitioner
	bulk, live *kgo.Client
	scratch    string // directory
	samples    []Sample
}

func (t *turn) check(err error) {
	if err != nil {
		t.fail(err)
	}
}

// take runs a turn. Its figures count only if the error is nil.
func (s *session) take(ctx context.Context, p plan, c bench.Contender, run int) (_ []Sample, err error) {
	t := &turn{session: s, plan: p, product: c.Name, run: run, load: newLoad(p.scenario, p.rows, time.Now()),
		ledger: ledger{due: map[results]time.Time{}}, byKey: kgo.StickyKeyPartitioner(nil).ForTopic("")}
	t.load.isPacked = p.isPacked
	if t.scratch, err = os.MkdirTemp(s.dir, "turn-"); err != nil {
		return nil, err
	}
	inputs, _, _ := t.load.topics()
	if t.job, err = bench.NewJob(ctx, s.cluster, c, p.scenario, p.partitions, inputs...); err != nil {
		return nil, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		err = errors.Join(err, t.job.Remove(ctx))
	}()
	t.ctx, t.fail = context.WithCancelCause(ctx)
	defer t.fail(nil)
	if t.job.StateDir, err = filepath.EvalSymlinks(t.job.StateDir); err != nil { // as /proc names it
		return nil, err
	}
	if err := t.connect(); err != nil {
		return nil, err
	}
	began := time.Now()
	t.check(t.seed())
	t.stage(25 * p.partitions) // their results show that each task has its state
	t.flushBroker()
	if c = t.configure(c); t.ctx.Err() != nil {
		return nil, context.Cause(t.ctx)
	}
	fmt.Fprintf(s.Progress, "%s %s #%d: topics ready after %.0f s\n", p.name, c.Name, run, time.Since(began).Seconds())
	if t.process, err = c.Start(t.job.Flags); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.process.Kill()) }()
	err = t.play()
	return t.samples, err
}

func (t *turn) configure(c bench.Contender) bench.Contender {
	t.job.Threads = workers
	if c.Name == bench.Streams {
		return c.WithHeap(t.Heap)
	}
	if t.container > 0 {
		t.job.Threads = 0 // a small container may get fewer
	}
	c = c.With(containerEnv(t.container), "--memory-mib", fmt.Sprint(t.goLimit))
	if t.hasPeer() {
		t.contender, c = c, asPeer(c, contract.Sender)
	}
	if t.Profiles != "" {
		c = c.With(nil, "--profiles", t.scratch)
	}
	return c
}

// play measures the process from its start, ends it, and checks the whole output once more.
func (t *turn) play() error {
	p := t.process
	watching, stop := context.WithCancel(t.ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if t.cache > 0 {
			t.check(imitateCache(watching, p.Pid(), t.job.StateDir, int64(t.cache)<<20))
		}
		select {
		case <-p.Done():
			t.check(p.Ended())
		case <-watching.Done():
		}
	}()
	t.measure(t.first, t.start)
	t.then(t)
	t.probe()
	stop()
	<-watched
	if t.ctx.Err() != nil {
		select {
		case <-p.Done(): // the likely cause of whatever failed first
			return p.Ended()
		case <-time.After(time.Second):
			return context.Cause(t.ctx)
		}
	}
	if _, _, err := p.End(); err != nil {
		return err
	}
	whole := ledger{want: t.ledger.want}
	if err := t.job.ReadOutput(t.ctx, whole.see); err != nil {
		return err
	}
	_, err := whole.missing()
	return err
}

func (t *turn) start(f Figures) {
	began := time.Now()
	limit, cancel := context.WithTimeout(t.ctx, 10*time.Minute+time.Duration(t.rows)*50*time.Microsecond)
	defer cancel()
	t.check(t.bulk.EndTransaction(t.ctx, kgo.TryCommit))
	t.check(t.process.WaitRunning(limit))
	t.await()
	if t.job.IsSeeded {
		f[rate] = float64(t.rows) / time.Since(began).Seconds()
	}
}

// measure notes the cost of work.
func (t *turn) measure(name string, work func(Figures)) Figures {
	f := t.cost(name, work)
	t.note(name, f)
	return f
}

// cost returns what work costs. work may add figures, such as its number of records.
func (t *turn) cost(name string, work func(Figures)) Figures {
	if len(t.samples) > 0 {
		t.cutProfile("")
	}
	f, pid := Figures{}, t.process.Pid()
	read0, written0, err0 := diskBytes(pid)
	peak, meter, began := bench.WatchAnon(pid), t.job.Meter(pid), time.Now()
	work(f)
	took, spent := time.Since(began).Seconds(), meter()
	read, written, err := diskBytes(pid)
	t.check(cmp.Or(err0, err))
	f[seconds], f[peakMiB], f[otherShare] = took, max(f[peakMiB], peak()), 100*spent.OtherCPU/took
	f[share], f[stateMiB], f[files] = 100*spent.CPU/took, bench.DiskMB(t.job.StateDir), float64(len(descriptors(pid)))
	if len(t.cluster.Nodes()) > 0 {
		f[brokerShare] = 100 * spent.BrokerCPU / took
	}
	if n := f[records]; n > 0 {
		f[rate], f[cpuEach] = n/took, spent.CPU*1e6/n
		f[readEach], f[writtenEach] = float64(read-read0)/1000/n, float64(written-written0)/1000/n
	} else {
		f[cpu], f[readMiB], f[writtenMiB] = spent.CPU, float64(read-read0)/(1<<20), float64(written-written0)/(1<<20)
	}
	t.cutProfile(name)
	return f
}

func (t *turn) note(name string, f Figures) {
	if t.ctx.Err() == nil {
		s := Sample{name, t.product, t.run, f}
		t.samples = append(t.samples, s)
		fmt.Fprintln(t.Progress, s)
	}
}

// cutProfile ends the running profile and begins the next. Without a name, it is thrown away.
func (t *turn) cutProfile(name string) {
	if t.Profiles == "" || t.product == bench.Streams || t.ctx.Err() != nil {
		return
	}
	t.check(syscall.Kill(t.process.Pid(), syscall.SIGUSR1))
	t.check(wait.For{What: "the profile", Every: 10 * time.Millisecond}.Until(t.ctx, func() error {
		_, err := os.Stat(filepath.Join(t.scratch, "cpu"))
		return err
	}))
	for _, kind := range []string{"cpu", "heap"} {
		from := filepath.Join(t.scratch, kind)
		data, err := os.ReadFile(from)
		if err == nil && name != "" {
			to := fmt.Sprintf("%s-%s-%d.%s", strings.ReplaceAll(name, "/", "-"), t.product, t.run, kind)
			err = os.WriteFile(filepath.Join(t.Profiles, to), data, 0o644)
		}
		t.check(cmp.Or(err, os.Remove(from)))
	}
}

// flushBroker writes the input to the disk now, so that this does not disturb a measurement.
func (t *turn) flushBroker() {
	t.check(eachFile(os.Getpid(), filepath.Join(t.dir, brokerDir), func(f *os.File) error {
		if info, err := f.Stat(); err != nil || info.Size() < 1<<20 || filepath.Ext(f.Name()) != ".log" {
			return err
		}
		return f.Sync()
	}))
}

// settle gives the compactions of the last trial time to end, and empties the page cache.
func (t *turn) settle() {
	pid := t.process.Pid()
	for last, began := int64(0), time.Now(); time.Since(began) < 2*t.Time; {
		read, written, err := diskBytes(pid)
		if t.check(err); read+written-last < 1<<20 || sleep(t.ctx, min(time.Second, t.Time)) != nil {
			break
		}
		last = read + written
	}
	if t.cache > 0 {
		t.check(eachFile(pid, t.job.StateDir, (*os.File).Sync))
		t.check(dropPages(pid, t.job.StateDir))
	}
}

// backlog warms the product up with growing backlogs. Then it measures one that should take Time.
func (t *turn) backlog(name string) {
	peak := bench.WatchAnon(t.process.Pid()) // a limit also holds for compactions and the warm-up
	defer peak()
	t.settle()
	var speed, most float64
	for n, spent := 1000, time.Duration(0); t.ctx.Err() == nil; {
		t.stage(n)
		began := time.Now()
		t.release()
		took := time.Since(began)
		if speed, spent = float64(n)/took.Seconds(), spent+took; spent >= t.WarmUp {
			break
		}
		n = min(1000+int(speed*t.WarmUp.Seconds()/3), maxBacklog)
	}
	for {
		n := cmp.Or(t.Records, min(1000+int(speed*t.Time.Seconds()), maxBacklog))
		t.stage(n)
		t.flushBroker()
		f := t.measure(name, func(f Figures) {
			f[records] = float64(n)
			t.release()
			most = max(most, peak())
			f[peakMiB] = most
		})
		if t.ctx.Err() != nil || t.Records > 0 || n == maxBacklog || f[seconds] >= t.Time.Seconds()/2 {
			return
		}
		fmt.Fprintln(t.Progress, "that was too short, and counts as warm-up")
		speed, most, t.samples = f[rate], f[peakMiB], t.samples[:len(t.samples)-1]
	}
}

// latency measures a trickle of records. The cost is that of a steady flow, with results under way
// at both ends. If the wait for the last ones counted, a slower product would have a smaller share
// of the CPU.
func (t *turn) latency(name string) {
	t.settle()
	t.trickle(t.WarmUp, false)
	f := t.cost(name, func(f Figures) { f[records] = float64(t.trickle(t.Time, true)) })
	t.await()
	f[p50], f[p99] = t.ledger.percentile(50), t.ledger.percentile(99)
	t.note(name, f)
}
