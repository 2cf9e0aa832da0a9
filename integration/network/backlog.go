package network

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/kafka"
)

var errShortInput = errors.New("the backlog ran out; the run is repeated with twice the input")

func (r *run) count(ctx context.Context) error {
	in, _, err := r.backlog(ctx, Count)
	if err != nil {
		return err
	}
	err = r.stop()
	if err != nil {
		return err
	}
	check := &countCheck{in: in}
	err = r.job.ReadOutput(ctx, check.take)
	if err != nil {
		return err
	}
	committed, err := r.committed(kadm.RequireStable(ctx), in)
	if err != nil {
		return err
	}
	return check.verdict(committed[0])
}

func (r *run) windows(ctx context.Context) error {
	in, processed, err := r.backlog(ctx, Windows)
	if err == nil && r.isKolk() {
		err = r.awaitWindows(ctx, in, slices.Min(processed[:]))
	}
	if err != nil {
		return err
	}
	check := newWindowCheck(in)
	err = errors.Join(r.stop(), r.job.ReadOutput(ctx, check.take))
	switch {
	case err != nil:
		return err
	case check.seen == 0:
		return errors.New("the output has no window")
	case check.invalid > 0:
		return fmt.Errorf("%d of %d windows are malformed, or exceed their input", check.invalid, check.seen)
	case check.wrong > 0 && r.isKolk():
		return fmt.Errorf("%d of %d windows are wrong, repeated or missing", check.wrong, check.seen)
	}
	r.record(WrongWindows, float64(check.wrong)/float64(check.seen))
	return nil
}

// awaitWindows returns when the output has reached the last window that the input up to an offset
// closes. Without it, a product that holds back its results would pass.
func (r *run) awaitWindows(ctx context.Context, in *input, offset int64) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.cluster.Seeds()...), kgo.ConsumeTopics(r.job.Out),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer client.Close()
	check := newWindowCheck(in)
	err = kafka.Poll(ctx, client, func() bool { return check.outstanding(offset) == 0 }, check.take)
	if err != nil {
		return fmt.Errorf("%d closed windows are missing: %w", check.outstanding(offset), err)
	}
	return nil
}

// backlog measures the product on the input of a case, and leaves it running. It returns the input
// offsets that were committed at the end of the measurement.
func (r *run) backlog(ctx context.Context, name string) (*input, offsets, error) {
	in, err := r.loadInput(ctx, name)
	if err == nil {
		err = r.start(ctx, in.topic, contract.Network{ProfilesBlocking: true})
	}
	if err == nil {
		err = errors.Join(r.letRun(ctx, r.warmUp()), r.writeProfiles(ctx))
	}
	if err != nil {
		return nil, offsets{}, err
	}
	from, err := r.nextCommits(ctx, in)
	if err != nil {
		return nil, offsets{}, err
	}
	cores, err := r.observe(ctx)
	if err != nil {
		return nil, offsets{}, err
	}
	to, err := r.nextCommits(ctx, in)
	if err != nil {
		return nil, offsets{}, err
	}
	// Near the end, a product that fetches ahead no longer sees a backlog.
	if slices.Max(to[0].offsets[:]) > int64(in.loaded)*batchRecords*95/100 {
		return nil, offsets{}, errShortInput
	}
	rate := to[r.hops].rateSince(from[r.hops])
	if rate == 0 {
		return nil, offsets{}, fmt.Errorf("nothing was committed in %v; measure for longer", r.Length)
	}
	r.record(Rate, rate)
	if r.hops > 0 {
		r.record(InputRate, to[0].rateSince(from[0]))
	}
	r.record(CPU, 1e6*cores/rate)
	r.record(Peak, bench.PeakMB(r.process.Pid()))
	return in, to[0].offsets, r.writeProfiles(ctx)
}

// observe lets the measured time pass, and returns how many cores the product used.
func (r *run) observe(ctx context.Context) (cores float64, _ error) {
	waitedBefore, err := r.waited(ctx)
	if err != nil {
		return 0, err
	}
	began, meter, stopCounting := time.Now(), r.job.Meter(r.process.Pid()), r.countRequests()
	err = r.letRun(ctx, r.Length)
	if err != nil {
		return 0, err
	}
	waited, err := r.waited(ctx)
	seconds, spent := time.Since(began).Seconds(), meter()
	stopCounting()
	if r.isKolk() {
		r.record(Waiting, (waited-waitedBefore).Seconds()/seconds/float64(r.workers))
	}
	r.record(BrokerCores, spent.BrokerCPU/seconds)
	r.record(OtherCores, spent.OtherCPU/seconds)
	return spent.CPU / seconds, err
}

// waited returns for how long kolk's workers have been blocked.
func (r *run) waited(ctx context.Context) (time.Duration, error) {
	if !r.isKolk() {
		return 0, nil
	}
	err := r.process.Signal(syscall.SIGUSR2)
	if err != nil {
		return 0, err
	}
	e, err := r.await(ctx, "waited")
	return time.Duration(e.Ms) * time.Millisecond, err
}

// committed returns the offsets of the input, and then those of the repartition topic, if any.
func (r *run) committed(ctx context.Context, in *input) ([]offsets, error) {
	fetched, err := kadm.NewClient(r.client).FetchOffsets(ctx, r.job.AppID)
	topics := make([]offsets, 1+r.hops)
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.Topic == in.topic {
			topics[0][o.Partition] = max(0, o.At)
		} else if strings.HasSuffix(o.Topic, "-repartition") {
			topics[r.hops][o.Partition] = max(0, o.At)
		}
	})
	return topics, errors.Join(err, fetched.Error())
}

// position has the committed offsets of a topic, and when each was seen.
type position struct {
	offsets offsets
	at      [partitions]time.Time
}

func (p position) rateSince(from position) (perSecond float64) {
	for i := range partitions {
		perSecond += float64(p.offsets[i]-from.offsets[i]) / p.at[i].Sub(from.at[i]).Seconds()
	}
	return perSecond
}

// commitPatience is long because Kafka Streams processes a whole fetch of one partition before it
// turns to the next. On a slow link, a partition's offset can stand still for several seconds.
const commitPatience = 10 * time.Second

// nextCommits is like committed, but waits for the next commit of each partition. At an
// arbitrary time, the offsets would lag by an unknown part of the commit interval.
func (r *run) nextCommits(ctx context.Context, in *input) ([]position, error) {
	before, err := r.committed(ctx, in)
	if err != nil {
		return nil, err
	}
	next, deadline := make([]position, len(before)), time.Now().Add(commitPatience)
	for left := len(next) * partitions; left > 0; {
		err := r.letRun(ctx, 25*time.Millisecond)
		if err != nil {
			return nil, err
		}
		current, err := r.committed(ctx, in)
		if err != nil {
			return nil, err
		}
		now := time.Now()
		for topic := range next {
			for p, offset := range current[topic] {
				isDue := offset != before[topic][p] || now.After(deadline)
				if isDue && next[topic].at[p].IsZero() {
					next[topic].offsets[p], next[topic].at[p] = offset, now
					left--
				}
			}
		}
	}
	return next, nil
}
