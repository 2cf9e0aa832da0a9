//go:build scenarios

package programs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The other families write a few bursts. In steady traffic a worker behaves differently: it sleeps
// between commits, and waits for quiet inputs again and again. That shows in the usual delay, which
// can grow tenfold while no single result is much later than the slowest of the release.

const (
	steadyFor = time.Minute
	// Records come at random moments, or they could keep in step with the commits. They are
	// meanGap apart on average.
	meanGap = 50 * time.Millisecond
	// The caller comes so seldom that a worker could begin to sleep between two calls.
	recordsPerCall = 20
	steadyKeys     = 5
)

// A steadyService is a topology whose delays are measured.
type steadyService struct {
	name    string
	maxIdle time.Duration
	declare func(p *program, b *topology.Builder)
}

// Each service is a program of its own, because a caller or a Peek keeps the whole worker awake.
var steadyServices = []steadyService{
	{"a join with a quiet table", 0, joinQuietTable},
	{"a join with a quiet table, with MaxIdle", 5 * time.Second, joinQuietTable},
	{"a caller with a token", 0, countForCaller},
	{"a Peek", 0, peekBesideOutput},
}

// steadySeeds in a row have each service with both guarantees, with and without Ordered.
var steadySeeds = 4 * len(steadyServices)

// steady has a minute of light traffic, and measures delays. Its records have the time at which
// they are written, also as their value.
func steady(p *program, r *rand.Rand) {
	service := steadyServices[p.Seed/4%uint64(len(steadyServices))]
	s := newScript(p, 1, func(b *topology.Builder) { service.declare(p, b) })
	// The bit that chooses a downtime in the other families chooses the guarantee here.
	p.IsAtLeastOnce, p.HasDowntime = p.HasDowntime, false
	if p.IsAtLeastOnce {
		p.config.Guarantee = kolk.AtLeastOnce
	}
	p.Service, p.config.MaxIdle = service.name, service.maxIdle
	p.patience = service.maxIdle + settleTime
	s.tell("%s; at-least-once: %v", p.Service, p.IsAtLeastOnce)

	for key := range steadyKeys {
		s.put(rows, fmt.Sprint("key", key), "row")
	}
	s.now = s.now.Add(2 * settleTime) // the instance is ready by then
	for i, end := 0, s.now.Add(steadyFor); s.now.Before(end); i++ {
		s.after(time.Duration(1+r.Int64N(2*meanGap.Milliseconds())) * time.Millisecond)
		s.put(in, fmt.Sprint("key", i%steadyKeys), fmt.Sprint(s.now.UnixMilli()))
		last := &s.steps[len(s.steps)-1]
		last.at, last.hasCall = s.now, i%recordsPerCall == 0
	}
}

func joinQuietTable(_ *program, b *topology.Builder) {
	b.Stream(in).Repartition("again").JoinTable(b.Table("rows", rows, few), both).To(out)
}

// countForCaller has a caller that sends a record, and reads its count with the token.
func countForCaller(p *program, b *topology.Builder) {
	counts := b.Stream(in).Repartition("again").GroupByKey().Count("counts", few)
	counts.MapValues(func(n int64) string { return fmt.Sprint(n) }).To(out)
	p.call = func(app *kolk.App) (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), settleTime)
		defer cancel()
		token, err := app.Send(ctx, in, "caller", "")
		if err != nil {
			return "", err
		}
		count, _, err := app.Store(counts.Store()).Get(store.After(ctx, token), "caller")
		return fmt.Sprint(count), err
	}
}

// peekBesideOutput has a Peek at the end of a branch. Its effect is all that the user wants of it,
// so it must not wait for a commit.
func peekBesideOutput(p *program, b *topology.Builder) {
	all := b.Stream(in)
	all.To(out)
	all.Peek(func(_, value string) {
		writtenAt, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			panic(err)
		}
		p.observer.noteDelay("Peek", time.Since(time.UnixMilli(writtenAt)))
	})
}
