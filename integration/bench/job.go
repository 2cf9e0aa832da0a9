package bench

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// Job is an exactly-once application, for a driver that sends its own input.
type Job struct {
	contract.Flags
	s *session
}

// NewJob creates the state directory, the output topic, and an input topic for each name.
func NewJob(ctx context.Context, cluster *kafka.Cluster, c Contender, scenario string, partitions int,
	inputs ...string) (*Job, error) {
	s, err := newSession(cluster, Options{})
	if err != nil {
		return nil, err
	}
	j, err := s.newJob(ctx, c, scenario, contract.ExactlyOnce, &dataset{partitions: partitions})
	if err == nil {
		for _, name := range inputs {
			j.flags.In = append(j.flags.In, j.flags.AppID+"."+name)
		}
		err = cluster.CreateTopics(ctx, int32(partitions), j.flags.In...)
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return &Job{j.flags, s}, nil
}

// ReadOutput reads the committed output up to its present end.
func (j *Job) ReadOutput(ctx context.Context, each func(*kgo.Record)) error {
	return j.s.readAll(ctx, j.Out, each)
}

// Meter begins to count CPU time. The function sets CPU, BrokerCPU and OtherCPU to the time since.
func (j *Job) Meter(pid int) func() Result {
	from := j.s.read(pid)
	return func() (r Result) {
		r.spent(from, j.s.read(pid))
		return r
	}
}

// Remove deletes the topics and the state.
func (j *Job) Remove(ctx context.Context) error {
	_, err := j.s.adm.DeleteTopics(ctx, j.In...)
	return errors.Join(err, j.s.remove(ctx, job{j.Flags}), j.s.close())
}
