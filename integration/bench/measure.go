package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/kolkstreams/kolk/integration/contract"
)

// restart is what restore is called when the state was in place.
const restart = "restart"

// runLimit returns how long a run with a number of records may take.
func runLimit(records int64) time.Duration {
	return 10*time.Minute + time.Duration(records)*50*time.Microsecond
}

func cpus() int { return runtime.NumCPU() }

// job has the topics and the folder of a contender, from its first start to the clean-up.
type job struct {
	flags contract.Flags
}

// newJob makes the output topic and the state directory.
func (s *session) newJob(ctx context.Context, c Contender, scenario, guarantee string, d *dataset) (job, error) {
	s.serial++
	app := fmt.Sprintf("bench-%d-%s-%s-%d", s.id, scenario, c.Name, s.serial)
	j := job{contract.Flags{
		Brokers: s.cluster.Seeds(), Scenario: scenario, Guarantee: guarantee, Threads: s.o.Threads, AppID: app,
		StateDir: filepath.Join(s.work, app),
		In:       d.topics, Out: app + ".out", Partitions: d.partitions,
	}}
	if err := s.cluster.CreateTopics(ctx, int32(d.partitions), j.flags.Out); err != nil {
		return job{}, err
	}
	return j, os.MkdirAll(j.flags.StateDir, 0o755)
}

// remove deletes what a job left on the broker and on disk.
func (s *session) remove(ctx context.Context, j job) error {
	internal, err := s.internalTopics(ctx, j)
	if err != nil {
		return err
	}
	_, err = s.adm.DeleteTopics(ctx, append(internal, j.flags.Out)...)
	return errors.Join(err, os.RemoveAll(j.flags.StateDir))
}

// noProcess has used no processor time.
const noProcess = -1

// meter holds the processor seconds of a contender, of the brokers and of the machine.
type meter struct {
	own, machine, driver float64
	brokers              JVMTime
}

// read reads all counters. process is the id of the contender, or noProcess before its start.
func (s *session) read(pid int) meter {
	return meter{own: cpuSeconds(pid), machine: machineSeconds(), driver: cpuSeconds(os.Getpid()),
		brokers: BrokerSeconds(s.cluster)}
}

// spent fills in the processor time between two readings.
func (r *Result) spent(from, to meter) {
	r.CPU, r.BrokerCPU = to.own-from.own, to.brokers.Work-from.brokers.Work
	r.BrokerJIT = to.brokers.Compiling - from.brokers.Compiling
	r.OtherCPU = max(0, to.machine-from.machine-r.CPU-r.BrokerCPU-r.BrokerJIT-(to.driver-from.driver))
}

// memory fills in the memory of the process, and the CPU time of its threads.
func (r *Result) memory(pid int) {
	r.PeakRSS, r.AnonRSS, r.ThreadCPU = memoryMB(pid, peakResident), memoryMB(pid, anonymousResident), threadSeconds(pid)
	maps.DeleteFunc(r.ThreadCPU, func(_ string, seconds float64) bool { return seconds < 0.05 })
}

// measure runs a contender over a dataset until everything is committed, and checks the result.
func (s *session) measure(ctx context.Context, c Contender, j job, d *dataset, r *Result) (err error) {
	limit, cancel := context.WithTimeout(ctx, runLimit(d.records))
	defer cancel()
	ends, err := s.endOffsets(ctx, d.topics)
	if err != nil {
		return err
	}
	p, err := c.Start(j.flags)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Kill()) }()
	if err := p.WaitRunning(limit); err != nil {
		return err
	}
	before := s.read(p.Pid())
	r.StartS, r.StartCPU = p.running.Sub(p.started).Seconds(), before.own
	began := p.running
	r.Records = d.records
	if d.filling != nil {
		if r.Records, err = s.waitFilled(limit, p, j, d, ends, r.Guarantee); err != nil {
			return err
		}
		began, before = time.Now(), s.read(p.Pid())
	}
	err = p.wait(limit, func() (bool, error) { return s.done(limit, j, d, ends, r) })
	if err != nil {
		return err
	}
	r.WallS = time.Since(began).Seconds()
	r.spent(before, s.read(p.Pid()))
	r.memory(p.Pid())
	took, cpu, err := p.End()
	if err != nil {
		return err
	}
	r.CloseS, r.TotalCPU = took.Seconds(), cpu
	r.StateMB = DiskMB(j.flags.StateDir)

	left, err := s.uncommitted(ctx, j, ends)
	if err != nil {
		return err
	}
	if left > 0 {
		r.Wrong = fmt.Sprintf("%d input records not committed after the close", left)
	}
	if err := s.sizes(ctx, j, r); err != nil {
		return err
	}
	return s.verify(ctx, c, j, d, r)
}

// again starts a job that was stopped, without new input. This is a restart, or a restore if the
// state was removed. For a restore, the members in the group are removed too. Otherwise the session
// timeout would be measured.
func (s *session) again(ctx context.Context, c Contender, j job, r *Result) (err error) {
	if r.Scenario == Restore {
		if err := os.RemoveAll(j.flags.StateDir); err != nil {
			return err
		}
		if err := os.MkdirAll(j.flags.StateDir, 0o755); err != nil {
			return err
		}
		if r.Expelled, err = s.expel(ctx, j); err != nil {
			return err
		}
	}
	if err := s.toRunning(ctx, c, j, r); err != nil {
		return err
	}
	if r.Restored != nil {
		r.Records = r.Restored.Records
	}
	return nil
}

// toRunning measures a start.
func (s *session) toRunning(ctx context.Context, c Contender, j job, r *Result) (err error) {
	limit, cancel := context.WithTimeout(ctx, runLimit(int64(s.o.Input.Records)))
	defer cancel()
	before := s.read(noProcess)
	p, err := c.Start(j.flags)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Kill()) }()
	if err := p.WaitRunning(limit); err != nil {
		return err
	}
	r.StartS = p.running.Sub(p.started).Seconds()
	r.WallS, r.Restored = r.StartS, p.restored
	r.spent(before, s.read(p.Pid()))
	r.StartCPU = r.CPU
	r.memory(p.Pid())
	r.StateMB = DiskMB(j.flags.StateDir)
	took, cpu, err := p.End()
	r.CloseS, r.TotalCPU = took.Seconds(), cpu
	return err
}
