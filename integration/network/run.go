package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/wait"
)

// run is one process of a product in a trial.
type run struct {
	*session
	workload
	label    string
	product  bench.Contender
	job      *bench.Job
	process  *bench.Process // nil before launch
	readings []reading
}

// runOnce returns readings only if the results were checked.
func (s *session) runOnce(ctx context.Context, t trial, product bench.Contender, number string) ([]reading, error) {
	r := &run{session: s, workload: workloads[t.name], product: product,
		label: fmt.Sprintf("%s@%s-%s-%s", t.name, t.linkName, product.Name, number)}
	s.proxy.SetLink(t.link)
	began := time.Now()
	err := r.execute(ctx)
	if err != nil {
		fmt.Fprintf(s.Progress, "%s: %v\n", r.label, err)
		return nil, fmt.Errorf("%s: %w", r.label, err)
	}
	fmt.Fprintf(s.Progress, "%s (%.0f s): %v\n", r.label, time.Since(began).Seconds(), r.readings)
	return r.readings, nil
}

func (r *run) execute(ctx context.Context) (err error) {
	limited, cancel := context.WithTimeout(ctx, 3*time.Minute+4*r.Length)
	defer cancel()
	inputs := []string{"in"}
	if r.scenario == leftJoin || r.scenario == timedLeftJoin {
		inputs = append(inputs, "table")
	}
	r.job, err = bench.NewJob(limited, r.cluster, r.product, r.scenario, r.partitions, inputs...)
	if err != nil {
		return err
	}
	commitsBefore := r.proxy.Requests(kmsg.EndTxn)
	err = r.workload.measure(r, limited)
	if err == nil && r.proxy.Requests(kmsg.EndTxn) == commitsBefore {
		err = errors.New("no commit passed the proxy; check the listeners that the brokers advertise")
	}
	if r.process != nil {
		err = errors.Join(err, r.process.Kill())
	}
	return errors.Join(err, r.job.Remove(ctx))
}

func (r *run) record(measure string, value float64) {
	r.readings = append(r.readings, reading{measure, value})
}

func (r *run) isKolk() bool { return isKolk(r.product.Name) }

func (r *run) keepsProfiles() bool { return r.Profiles != "" && r.isKolk() }

// warmUp lets a JVM compile, and kolk fill its state and adapt its commit interval.
func (r *run) warmUp() time.Duration {
	if r.isKolk() {
		return min(r.Length, 2*time.Second)
	}
	return min(r.Length, 12*time.Second)
}

// launch starts the product with a topic as its first input. Only kolk gets the settings.
func (r *run) launch(topic string, settings contract.Network) error {
	flags, product := r.job.Flags, r.product
	flags.Brokers, flags.Threads = r.cluster.ProxiedSeeds(), r.workers
	flags.In = append([]string{topic}, flags.In[1:]...)
	if product.Name == Kolk30ms {
		flags.Threads, settings.CommitEvery = 1, 30*time.Millisecond
	}
	if r.keepsProfiles() {
		settings.ProfilesBlocking = true
		product = product.With(nil, "--profiles", filepath.Join(r.Profiles, r.label))
	}
	text, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	if r.isKolk() {
		product = product.With([]string{contract.NetworkVariable + "=" + string(text)}, "--memory-mib", "0")
	}
	r.process, err = product.Start(flags)
	return err
}

// start launches the product and waits until it runs.
func (r *run) start(ctx context.Context, topic string, settings contract.Network) error {
	err := r.launch(topic, settings)
	if err != nil {
		return err
	}
	return r.process.WaitRunning(ctx)
}

// stop lets the product commit and close.
func (r *run) stop() error {
	_, _, err := r.process.End()
	return err
}

// await returns the product's next event of a kind.
func (r *run) await(ctx context.Context, kind string) (contract.Event, error) {
	for {
		select {
		case e, isOpen := <-r.process.Events():
			if !isOpen {
				return e, r.process.Ended()
			}
			if e.Event == kind {
				return e, nil
			}
		case <-ctx.Done():
			return contract.Event{}, fmt.Errorf("wait for the event %q: %w", kind, ctx.Err())
		}
	}
}

// letRun waits for a time, and fails if the product ends meanwhile.
func (r *run) letRun(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-r.process.Done():
		return r.process.Ended()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// writeProfiles replaces the profiles of the run. The CPU profile begins at the previous call, or at
// the start of the process.
func (r *run) writeProfiles(ctx context.Context) error {
	if !r.keepsProfiles() {
		return nil
	}
	dir := filepath.Join(r.Profiles, r.label)
	last := filepath.Join(dir, "cpu")
	err := errors.Join(os.MkdirAll(dir, 0o755), os.RemoveAll(last), r.process.Signal(syscall.SIGUSR1))
	if err != nil {
		return err
	}
	return wait.For{What: "the profiles", Limit: 30 * time.Second}.Until(ctx, func() error {
		_, err := os.Stat(last)
		return err
	})
}
