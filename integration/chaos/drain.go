package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Lag returns how many offsets the application has not committed yet. Some of the topics may be
// missing. A partition with calls under way counts as one more.
func Lag(ctx context.Context, adm *kadm.Client, application string, topics []string) (int64, error) {
	// The ends must be read before the committed offsets. Records that come in between then only
	// add to the lag. The high watermark is right here, because records of open transactions are
	// still to come.
	ends, err := adm.ListEndOffsets(ctx, topics...)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return 0, fmt.Errorf("ends of %v: %w", topics, err)
	}
	committed, err := adm.FetchOffsets(ctx, application)
	if err != nil {
		return 0, fmt.Errorf("offsets of %s: %w", application, err)
	}
	var sum int64
	ends.Each(func(o kadm.ListedOffset) {
		at := int64(0)
		if c, ok := committed.Lookup(o.Topic, o.Partition); ok {
			at = max(0, c.At)
			m, _ := meta.DecodeMeta(exactlyonce.SplitMetadata(c.Metadata)) // other metadata owes nothing
			if m.HasCalls() {
				sum++
			}
		}
		sum += max(0, o.Offset-at)
	})
	return sum, nil
}

// Drained waits until the application has committed everything in its topics. It gives up if
// nothing moves for the time in patience, or if look returns an error.
func Drained(ctx context.Context, adm *kadm.Client, application string, topics []string, patience time.Duration,
	look func() error) error {
	last, since := int64(-1), time.Now()
	quiet := 0
	return wait.For{What: application + " to commit its input"}.Until(ctx, func() error {
		n, err := Lag(ctx, adm, application, topics)
		if err == nil && n == 0 {
			// The lag must be zero twice, because one sub-topology may be done before the next one
			// sees its output.
			if quiet++; quiet == 2 {
				return nil
			}
		} else {
			quiet = 0
		}
		if err == nil && n != last {
			last, since = n, time.Now()
		}
		if err := look(); err != nil {
			return wait.Abort(err)
		}
		if time.Since(since) > patience {
			return wait.Abort(fmt.Errorf("%s stands still with %d offsets to go, for %v (last answer: %v)",
				application, last, patience, err))
		}
		return fmt.Errorf("%d offsets to go", last)
	})
}
