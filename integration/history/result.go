package history

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// window is the size of the windows of the scenario revenue.
const window = 5 * time.Minute

// takings has the number of orders of a region in a window, and their sum.
type takings struct{ orders, amount int64 }

// revenue has the takings by region and start of the window. This is also the key of an output
// record.
type revenue map[string]takings

func (r revenue) count(key string, orders, amount uint64) {
	t := r[key]
	r[key] = takings{t.orders + int64(orders), t.amount + int64(amount)}
}

// add counts orders, each in the window of its event time.
func (r revenue) add(orders iter.Seq[*kgo.Record]) {
	for o := range orders {
		start := o.Timestamp.Truncate(window).UnixMilli()
		r.count(string(binary.BigEndian.AppendUint64(o.Value[8:len(o.Value):len(o.Value)], uint64(start))), 1,
			binary.BigEndian.Uint64(o.Value))
	}
}

// orders returns how many orders are counted.
func (r revenue) orders() (sum int64) {
	for _, t := range r {
		sum += t.orders
	}
	return sum
}

// read adds up the committed records of an output topic. So a window with two results differs from
// the batch.
func read(ctx context.Context, seeds []string, topic string) (revenue, error) {
	r := revenue{}
	err := kafka.ReadAll(ctx, seeds, topic, func(o *kgo.Record) error {
		if len(o.Value) != 16 {
			return fmt.Errorf("takings of %d bytes, want 16", len(o.Value))
		}
		r.count(string(o.Key), binary.BigEndian.Uint64(o.Value), binary.BigEndian.Uint64(o.Value[8:]))
		return nil
	})
	return r, err
}

// Result compares the final results of a contender with the batch.
type Result struct {
	Case, Contender string
	Orders          int64 // in the input
	Counted         int64 // in the final results
	Late            int64 // orders that are in no final result, because they were dropped as late
	Windows         int   // in the batch; each region has its own
	Different       int   // windows with another number of orders, or another sum, than in the batch
}

// Exact reports whether the final results equal the batch.
func (r Result) Exact() bool { return r.Different == 0 && r.Counted == r.Orders }

// compare counts the differences between the final results and the batch.
func (r *Result) compare(batch, final revenue) {
	r.Windows, r.Orders, r.Counted = len(batch), batch.orders(), final.orders()
	for key, want := range batch {
		got := final[key]
		r.Late += max(0, want.orders-got.orders)
		if got != want {
			r.Different++
		}
	}
	for key := range final {
		if _, ok := batch[key]; !ok {
			r.Different++
		}
	}
}

// Print writes a table of results.
func Print(w io.Writer, results []Result) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "case\tcontender\torders\tcounted\tlate\twindows\tdifferent\t")
	for _, r := range results {
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t\n", r.Case, r.Contender, r.Orders, r.Counted, r.Late, r.Windows,
			r.Different)
	}
	return t.Flush()
}
