package chaos

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	usage "github.com/kolkstreams/kolk/integration/bench"
)

const (
	backlogMemory = 64 << 20 // Config.Memory
	backlogBytes  = 10 * backlogMemory
	// backlogLimit is the memory of a container for which backlogMemory is the default: see
	// docs/operations.md#containers. The instance has no memory limit of Go to help it.
	backlogLimit = 4 * backlogMemory
	backlogValue = 4 << 10 // random bytes after each sale
)

// Backlog runs the job "ordered" in one instance, on a backlog of ten times Config.Memory. One
// partition has the oldest sales, so those of the others must wait for it in scratch files. When
// these are larger than the process may be, it is killed, and another one goes on.
//
// Backlog fails if a process takes too much memory, apart from mapped files. It needs Linux.
func Backlog(ctx context.Context, o Options) (c Comparison, err error) {
	r := newRun(ctx, o)
	r.job, err = NewJob(o.Job, o.Application, o.Seed)
	if err != nil {
		return c, err
	}
	r.client, err = kgo.NewClient(kgo.SeedBrokers(o.Seeds...), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return c, err
	}
	defer r.client.Close()
	r.adm = kadm.NewClient(r.client)
	if err := errors.Join(os.MkdirAll(r.Dir, 0o755), r.writeBacklog()); err != nil {
		return c, err
	}
	r.say("%d records have %d MiB; Config.Memory is %d MiB", r.job.Sent(), backlogBytes>>20, backlogMemory>>20)
	if err := r.withinLimit("first", r.spilled); err != nil {
		return c, err
	}
	if err := r.withinLimit("second", r.drainedBy); err != nil {
		return c, err
	}
	seen, err := addTallies(r.Dir, r.job.Slots())
	if err != nil {
		return c, err
	}
	return compare(ctx, r.Seeds, r.job, r.Guarantee, seen)
}

// writeBacklog gives all partitions about as many sales. Those of partition 0 come before all
// others.
func (r *run) writeBacklog() error {
	if err := Create(r.ctx, r.adm, r.Seeds, r.job, r.Partitions, r.Replicas); err != nil {
		return err
	}
	sales, partitions := r.job.Inputs()[0], int(r.Partitions)
	byKey, acks := kgo.StickyKeyPartitioner(nil).ForTopic(""), kgo.AbortingFirstErrPromise(r.client)
	for written := 0; written < backlogBytes; {
		record := r.job.Next()
		switch {
		case record.Topic != sales:
			record.Partition = int32(byKey.Partition(record, partitions))
		case written > backlogBytes/partitions:
			record.Partition = 1 + int32(byKey.Partition(record, partitions-1))
		}
		if record.Topic == sales {
			padding := make([]byte, backlogValue)
			rand.Read(padding) // never fails
			record.Value = append(record.Value, padding...)
		}
		written += len(record.Value)
		r.client.Produce(r.ctx, record, acks.Promise())
	}
	return errors.Join(acks.Err(), produceAll(r.ctx, r.client, r.job.Last()))
}

// withinLimit runs an instance until await returns, kills it, and checks its memory.
func (r *run) withinLimit(name string, await func(*Process) error) error {
	s := Spec{Brokers: r.instanceSeeds(), Application: r.Application, Job: r.Job, StateDir: filepath.Join(r.Dir, "state"),
		Guarantee: r.Guarantee, InstanceID: staticName, Workers: 2, Commit: r.Commit, Memory: backlogMemory,
		Seen: filepath.Join(r.Dir, name+".seen")}
	if r.Guarantee == AtLeastOnce {
		s.Commit = cmp.Or(s.Commit, 100*time.Millisecond)
	}
	p, err := StartInstance("", s, filepath.Join(r.Dir, name+".log"))
	if err != nil {
		return err
	}
	peak := usage.WatchAnon(p.Pid())
	err = errors.Join(await(p), p.Kill())
	r.say("the %s process took up to %.0f MiB of %d", name, peak(), backlogLimit>>20)
	if peak() > backlogLimit>>20 {
		err = errors.Join(err, fmt.Errorf("the %s process took more than %d MiB", name, backlogLimit>>20))
	}
	return err
}

// spilled waits until the records in scratch files would not fit into the process.
func (r *run) spilled(p *Process) error {
	var most int64
	enough := errors.New("the scratch files are large enough")
	err := Drained(r.ctx, r.adm, r.Application, append(r.job.Inputs(), r.job.Internal()...), patience, func() error {
		most = max(most, scratchBytes(p.Pid()))
		if most > backlogLimit {
			return enough
		}
		return p.Unasked()
	})
	if errors.Is(err, enough) {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("scratch files had only %d MiB, so the run proves nothing", most>>20))
}

// drainedBy waits until a process has committed all input, and checks that it has no scratch files
// then.
func (r *run) drainedBy(p *Process) error {
	var most int64
	err := Drained(r.ctx, r.adm, r.Application, append(r.job.Inputs(), r.job.Internal()...), patience, func() error {
		most = max(most, scratchBytes(p.Pid()))
		return p.Unasked()
	})
	r.say("scratch files had up to %d MiB", most>>20)
	if left := scratchBytes(p.Pid()); err == nil && left > 0 {
		return fmt.Errorf("%d bytes of scratch files are left after the backlog", left)
	}
	return err
}

// scratchBytes returns the size of a process's scratch files. No directory lists them.
func scratchBytes(pid int) (sum int64) {
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range open {
		name, _ := os.Readlink(link)
		if info, err := os.Stat(link); err == nil && strings.HasPrefix(filepath.Base(name), "ordered-") {
			sum += info.Size()
		}
	}
	return sum
}
