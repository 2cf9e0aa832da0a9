package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"strings"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/requests"
	"github.com/kolkstreams/kolk/topology"
)

// workerLoop is in the stack of each worker's goroutine, and of no other.
const workerLoop = "/worker.(*Worker).run+"

func init() {
	text := os.Getenv(contract.NetworkVariable)
	if text == "" {
		return
	}
	var n contract.Network
	err := json.Unmarshal([]byte(text), &n)
	if err != nil {
		log.Fatalf("read %s: %v", contract.NetworkVariable, err)
	}
	adjust = func(c *kolk.Config) { c.CommitEvery, c.Kafka = n.CommitEvery, nil }
	if n.ProfilesBlocking {
		runtime.SetBlockProfileRate(int(100 * time.Microsecond)) // shorter waits are sampled and scaled
	}
	if n.CallRate > 0 {
		callItself(n)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR2)
	go func() {
		for range signals {
			err := tellWaits(contract.NewReporter(os.Stdout))
			if err != nil {
				log.Fatal(err)
			}
		}
	}()
}

func callItself(n contract.Network) {
	var callOf func(*kolk.App) requests.Call
	buildTopology = func(f contract.Flags) (top *topology.Topology, err error) {
		top, callOf, err = requests.Counts(f.In[0], n.Hops)
		return top, err
	}
	beforeReady = func(ctx context.Context, _ contract.Flags, report contract.Reporter, app *kolk.App) error {
		err := app.WaitReady(ctx)
		if err != nil {
			return err
		}
		took, err := requests.Load{Rate: n.CallRate, WarmUp: n.WarmUp, Length: n.Length}.Measure(ctx, callOf(app))
		if err != nil {
			return err
		}
		return report.Called(took.Median, took.P99)
	}
}

func tellWaits(report contract.Reporter) error {
	var text strings.Builder
	err := pprof.Lookup("block").WriteTo(&text, 1)
	if err != nil {
		return err
	}
	waited, err := workerWaits(text.String())
	if err != nil {
		return err
	}
	return report.Waited(waited)
}

// workerWaits adds up the workers' samples in the text form of a block profile.
func workerWaits(profile string) (time.Duration, error) {
	var perSecond, sample, sum float64
	for line := range strings.Lines(profile) {
		switch {
		case strings.HasPrefix(line, "cycles/second="):
			fmt.Sscanf(line, "cycles/second=%g", &perSecond)
		case strings.Contains(line, " @ "):
			fmt.Sscan(line, &sample)
		case strings.Contains(line, workerLoop):
			sum += sample
		}
	}
	if sum == 0 || perSecond == 0 {
		return 0, fmt.Errorf("the block profile has no sample in %s; if it was renamed, change workerLoop", workerLoop)
	}
	return time.Duration(sum / perSecond * float64(time.Second)), nil
}
