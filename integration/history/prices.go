package history

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

const (
	shopPartitions = 4
	articles       = 10_000
	ordersPerPrice = 10 // orders between two changes of a price
)

// shop writes orders and prices in the order of time, and notes the price that each order must get.
type shop struct {
	topic  string
	random *rand.Rand
	byKey  kgo.TopicPartitioner
	prices [articles]uint64
	want   []uint64 // by the number of the order
}

func pricesOf(orders string) string { return orders + "-prices" }

func articleKey(article int) []byte { return fmt.Appendf(nil, "item-%07d", article) }

// newShop creates the topics, and writes a price for each article and then a history of orders.
func (b *Bed) newShop(ctx context.Context, client *kgo.Client, orders int) (*shop, error) {
	s := &shop{topic: b.name(b.Name), random: rand.New(rand.NewPCG(1, 1)),
		byKey: kgo.StickyKeyPartitioner(nil).ForTopic("")}
	if err := b.Cluster.CreateTopics(ctx, shopPartitions, s.topic, pricesOf(s.topic)); err != nil {
		return nil, err
	}
	return s, write(ctx, client, s.history(orders))
}

func (s *shop) history(orders int) iter.Seq[*kgo.Record] {
	// No two orders share a millisecond, or a price between them would hold for both.
	step := max(length/time.Duration(max(orders, 1)), time.Millisecond)
	start := time.Now().Add(-time.Hour - step*time.Duration(orders))
	return func(yield func(*kgo.Record) bool) {
		for article := range articles {
			if !yield(s.price(article, start.Add(-time.Second))) {
				return
			}
		}
		for n := range orders {
			for _, r := range s.next(start.Add(step * time.Duration(n))) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// next returns an order, sometimes after a new price.
func (s *shop) next(at time.Time) (records []*kgo.Record) {
	if len(s.want)%ordersPerPrice == 0 {
		records = append(records, s.price(s.random.IntN(articles), at))
	}
	article, value := s.random.IntN(articles), make([]byte, 100)
	binary.BigEndian.PutUint64(value, uint64(len(s.want)))
	copy(value[8:], articleKey(article))
	s.want = append(s.want, s.prices[article])
	return append(records, s.record(s.topic, fmt.Appendf(nil, "buyer-%06d", s.random.IntN(100_000)), value, at))
}

func (s *shop) price(article int, at time.Time) *kgo.Record {
	s.prices[article]++
	return s.record(pricesOf(s.topic), articleKey(article), binary.BigEndian.AppendUint64(nil, s.prices[article]), at)
}

func (s *shop) record(topic string, key, value []byte, at time.Time) *kgo.Record {
	r := &kgo.Record{Topic: topic, Key: key, Value: value, Timestamp: at}
	r.Partition = int32(s.byKey.Partition(r, shopPartitions))
	return r
}

// Priced compares the results of a join with the prices at the times of the orders.
type Priced struct {
	Contender string
	Orders    int
	Right     int
	Wrong     int // results with another price, and second results of an order
	Missing   int // orders without a result
}

// Exact reports whether each order has one result, with the price of its time.
func (p Priced) Exact() bool { return p.Right == p.Orders && p.Wrong == 0 }

// Prices lets one instance of each contender join a history of orders with changing prices.
func (b *Bed) Prices(ctx context.Context, orders int) (all []Priced, err error) {
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	s, err := b.newShop(ctx, client, orders)
	if err != nil {
		return nil, err
	}
	for _, c := range b.Contenders {
		p := Priced{Contender: c.Name}
		err := b.alone(ctx, client, c, priceJoin, s.topic, shopPartitions, func(a *app) error {
			return s.compare(ctx, a, &p)
		})
		if err != nil {
			return nil, err
		}
		b.Progress("%s has joined the orders with prices", c.Name)
		all = append(all, p)
	}
	return all, nil
}

// compare waits until an application has processed its input, and counts its results.
func (s *shop) compare(ctx context.Context, a *app, p *Priced) error {
	if err := a.drained(ctx); err != nil {
		return err
	}
	p.Orders, p.Missing = len(s.want), len(s.want)
	hasResult := make([]bool, len(s.want))
	return kafka.ReadAll(ctx, a.flags.Brokers, a.flags.Out, func(r *kgo.Record) error {
		if len(r.Value) != 16 || binary.BigEndian.Uint64(r.Value) >= uint64(len(s.want)) {
			return errors.New("the result is not the number of an order with a price")
		}
		number, price := binary.BigEndian.Uint64(r.Value), binary.BigEndian.Uint64(r.Value[8:])
		if hasResult[number] || price != s.want[number] {
			p.Wrong++
		} else {
			p.Right++
		}
		if !hasResult[number] {
			p.Missing--
		}
		hasResult[number] = true
		return nil
	})
}

// PrintPrices writes a table of results.
func PrintPrices(w io.Writer, results []Priced) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "join with changing prices\torders\tright\twrong\tmissing\t")
	for _, p := range results {
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\t\n", p.Contender, p.Orders, p.Right, p.Wrong, p.Missing)
	}
	return t.Flush()
}
