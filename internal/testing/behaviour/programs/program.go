//go:build scenarios

package programs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// Name identifies a program. The last two bits of the seed choose Ordered and the downtime. Each
// family but steady also gets failures by its seed.
type Name struct {
	Family string
	Seed   uint64
}

// String returns the name as family/seed.
func (n Name) String() string { return fmt.Sprint(n.Family, "/", n.Seed) }

// Description is what a comparison needs to know of a program.
type Description struct {
	Name
	// Story tells the topology and the input. It must be the same in all builds.
	Story string
	// Outputs has the output topics.
	Outputs map[string]Operators

	IsOrdered, HasDowntime, HasTies, HasDeletes bool
	// HasAborts says that transactions are aborted. LosesDisk says that the instance starts once more,
	// without its state directory.
	HasAborts, LosesDisk bool
	HasOnlyDiskStores    bool
	// Service names the topology of a program whose delays are measured. It is empty for the others.
	Service       string
	IsAtLeastOnce bool
}

// MeasuresDelays reports whether the outcome has Delays.
func (d Description) MeasuresDelays() bool { return d.Service != "" }

// Operators has the operators and options whose results reach a topic, and for each of them the
// operators between it and the topic. Only the catalogue's programs list all of them.
type Operators = map[string][]string

// program is a service with its input.
type program struct {
	Description
	topics []topicSpec
	build  func() (*topology.Topology, error)
	config kolk.Config
	steps  []step
	// backlog is the number of steps before the first start. The application is stopped again for
	// the steps from downFrom up to, but without, downTo.
	backlog, downFrom, downTo int
	emptyDiskAt               int           // with LosesDisk, the step before which that happens
	startAt                   time.Time     // of the wall clock; may be zero
	patience                  time.Duration // from the last step to the end of a run

	// call is a request to the service, which returns its response. It is nil without a caller.
	call     func(*kolk.App) (string, error)
	observer *observer // nil unless the program runs
}

type topicSpec struct {
	name       string
	partitions int32
	isCompact  bool
}

// step is input that is written in one request.
type step struct {
	pause   time.Duration // before the step
	records []*kgo.Record
	at      time.Time // if set, the step is written then, and not after its pause
	hasCall bool      // the caller comes too, if the program has one
}

// A family draws programs of one kind. p has its name, and says whether it has Ordered.
type family struct {
	name  string
	share int // of the programs in a list
	draw  func(p *program, r *rand.Rand)
	// operators are those that a list must have in all variants.
	operators []string
	// least is the number of programs in a list, whatever the share. Zero means leastOfAFamily.
	least int
}

var families = []family{
	{name: "every-state", share: 2, draw: everyState},
	{name: "disorder", share: 2, draw: disorder},
	{name: "first-orders", share: 1, draw: firstOrders},
	{name: "checkouts", share: 1, draw: checkouts},
	{name: "shipments", share: 1, draw: shipments},
	{name: "batches", share: 1, draw: batches},
	{name: "bypass", share: 1, draw: bypass},
	{name: "closing-records", share: 1, draw: closingRecords},
	{name: "bad-records", share: 1, draw: badRecords},
	{name: "steady", least: steadySeeds, draw: steady},
}

// order calls Builder.Ordered. It is nil in a release without that.
var order func(*topology.Builder)

// Describe describes one program. It panics if there is no such family.
func Describe(name Name) Description { return draw(name).Description }

func draw(name Name) *program {
	i := slices.IndexFunc(families, func(f family) bool { return f.name == name.Family })
	if i < 0 {
		panic(fmt.Sprintf("there is no family of programs %q", name.Family))
	}
	r := rand.New(rand.NewPCG(name.Seed, 77))
	p := &program{patience: 40 * time.Second}
	p.Name, p.Outputs = name, make(map[string]Operators)
	p.IsOrdered, p.HasDowntime = name.Seed&1 != 0, name.Seed&2 != 0
	p.config.Workers = 1 + r.IntN(2)
	families[i].draw(p, r)
	p.surveyInput()
	p.Story += fmt.Sprintf("\n%d workers; steps before the start: %d; during a downtime: [%d, %d)",
		p.config.Workers, p.backlog, p.downFrom, p.downTo)
	if !p.MeasuresDelays() { // a failure would hide the usual delay
		p.drawFailures()
	}
	return p
}

// declare sets build, for a family that leaves Ordered to the seed.
func (p *program) declare(declare func() *topology.Builder) {
	p.build = func() (*topology.Topology, error) {
		b := declare()
		if p.IsOrdered {
			order(b)
		}
		return b.Build()
	}
}

// drawDowntime stops the application for at least half of the steps after the backlog.
func (p *program) drawDowntime(r *rand.Rand) {
	later := len(p.steps) - p.backlog
	if !p.HasDowntime || later == 0 {
		return
	}
	p.downFrom = p.backlog + r.IntN(1+later/4)
	p.downTo = len(p.steps) - r.IntN(1+later/4)
}

// surveyInput notes whether the input has deletes, and records of one time in several partitions.
func (p *program) surveyInput() {
	type partition struct {
		topic  string
		number int32
	}
	first := make(map[int64]partition)
	for _, s := range p.steps {
		for _, r := range s.records {
			at, here := r.Timestamp.UnixMilli(), partition{r.Topic, r.Partition}
			other, isTaken := first[at]
			p.HasTies = p.HasTies || isTaken && other != here
			p.HasDeletes = p.HasDeletes || r.Value == nil
			first[at] = here
		}
	}
}

// place puts a record into the partition that Java's producer would choose.
func (p *program) place(r *kgo.Record) *kgo.Record {
	i := slices.IndexFunc(p.topics, func(t topicSpec) bool { return t.name == r.Topic })
	r.Partition = int32(kgo.StickyKeyPartitioner(nil).ForTopic(r.Topic).Partition(r, int(p.topics[i].partitions)))
	return r
}

func oneOf[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }
