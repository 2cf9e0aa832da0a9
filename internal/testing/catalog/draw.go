package catalog

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Case is a topology with its settings and its input.
type Case struct {
	Topics             []Topic
	Bursts             []Burst // the first is a backlog: write it before the application starts
	MaxIdle, CloseIdle time.Duration
	// Patience is how long results may take after the last burst, without faults and costs.
	Patience time.Duration
}

const epoch = 946_512_000_000

// Draw returns the case of a seed.
func Draw(seed uint64) *Case {
	r := rand.New(rand.NewPCG(seed, 1))
	n, at := 1+r.Int32N(3), int64(epoch)
	c := &Case{Topics: []Topic{{"in", n, true, false}, {"out", n, false, true}}, Patience: time.Minute}
	for range 1 + r.IntN(5) {
		b := Burst{Pause: time.Duration(r.IntN(5)) * time.Second}
		for range r.IntN(30) {
			at += r.Int64N(3000)
			b.Records = append(b.Records, Record{"in", r.Int32N(n), []byte("k"), fmt.Append(nil, r.IntN(4)), at})
		}
		c.Bursts = append(c.Bursts, b)
	}
	var last Burst
	for key := range 12 {
		last.Records = append(last.Records, Record{"in", 0, []byte("k"), fmt.Append(nil, key), at + 1e6})
	}
	c.Bursts = append(c.Bursts, last)
	return c
}

// Build declares the topology.
func (c *Case) Build(h Hooks) (*topology.Topology, error) {
	b, s := topology.New(), serde.String()
	b.Stream(topology.NewTopic("in", s, s)).GroupBy(func(_, v string) string {
		if h.Work != nil {
			h.Work("in")
		}
		return v
	}).Windowed(window.Tumbling(10 * time.Second)).Count("counts").Final().
		Map(func(k window.Key[string], n int64) (string, string) {
			return fmt.Sprint(k.Key, "@", k.Start().UnixMilli()), strconv.FormatInt(n, 10)
		}).To(topology.NewTopic("out", s, s))
	return b.Build()
}

// Check returns nil if the results are right and complete.
func (c *Case) Check(o Observed) error {
	want, seen := map[string]int{}, map[string]bool{}
	for _, b := range c.Bursts[:len(c.Bursts)-1] {
		for _, r := range b.Records {
			want[fmt.Sprint(string(r.Value), "@", r.Time-r.Time%10_000)]++
		}
	}
	for _, r := range o.Outputs {
		n, _ := strconv.Atoi(string(r.Value))
		key := string(r.Key)
		if n < want[key] || !o.AtLeastOnce && (n > want[key] || seen[key]) {
			return fmt.Errorf("%s is %d, want %d once", key, n, want[key])
		}
		seen[key] = true
	}
	if len(seen) < len(want) {
		return fmt.Errorf("%w: %d of %d have come", ErrMissing, len(seen), len(want))
	}
	return nil
}

// Smaller returns cases that lack a part of c.
func (c *Case) Smaller() iter.Seq[*Case] {
	return func(yield func(*Case) bool) {
		if d := *c; len(d.Bursts) > 2 {
			d.Bursts = d.Bursts[1:]
			yield(&d)
		}
	}
}

// String tells the topology and the input.
func (c *Case) String() string { return fmt.Sprintf("%v, %d bursts", c.Topics, len(c.Bursts)) }

// Operators returns the operators of the topology.
func (c *Case) Operators() []string { return []string{"Builder.Stream", "Windowed.Count"} }

// Pairs returns the operators that follow each other in the topology.
func (c *Case) Pairs() [][2]string { return PossiblePairs() }

// PossiblePairs returns all pairs of neighbours that Build accepts.
func PossiblePairs() [][2]string { return [][2]string{{"Builder.Stream", "Windowed.Count"}} }
