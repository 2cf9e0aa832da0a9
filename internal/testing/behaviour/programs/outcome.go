//go:build scenarios

package programs

import (
	"fmt"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
)

// Outcome is what a user sees of a run.
type Outcome struct {
	Story string
	// Results has the committed records of the outputs, by topic and key.
	Results map[string]map[string][]Result
	// Drops has the event times of the dropped records, by node and reason.
	Drops map[string][]int64
	// Endings says how each start has ended. Errors has their texts, which a release may change.
	Endings, Errors []string
}

// Result is a record of an output. Its texts are valid UTF-8.
type Result struct {
	Value     string
	Time      int64 // of the record, in Unix milliseconds
	Partition int32
	Number    string // the header that it has from an input record, if any
	// CameAt is when a consumer got it, in virtual milliseconds since the run began. Waited counts
	// from the latest input or start.
	CameAt, Waited int64
}

// observer collects an Outcome. Its methods may be called concurrently.
type observer struct {
	mu           sync.Mutex
	seen         Outcome
	began, cause time.Time
}

func newObserver(story string) *observer {
	return &observer{began: time.Now(),
		seen: Outcome{Story: story, Results: make(map[string]map[string][]Result), Drops: make(map[string][]int64)}}
}

// noteCause notes that results may follow from something that happens now.
func (o *observer) noteCause() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cause = time.Now()
}

func (o *observer) noteResult(r *kgo.Record) {
	o.mu.Lock()
	defer o.mu.Unlock()
	result := Result{Value: printable(r.Value), Time: r.Timestamp.UnixMilli(), Partition: r.Partition,
		CameAt: time.Since(o.began).Milliseconds(), Waited: time.Since(o.cause).Milliseconds()}
	for _, h := range r.Headers {
		if h.Key == numberHeader {
			result.Number += string(h.Value)
		}
	}
	if o.seen.Results[r.Topic] == nil {
		o.seen.Results[r.Topic] = make(map[string][]Result)
	}
	key := printable(r.Key)
	o.seen.Results[r.Topic][key] = append(o.seen.Results[r.Topic][key], result)
}

func (o *observer) noteDrop(d kolk.Drop) {
	o.mu.Lock()
	defer o.mu.Unlock()
	kind := fmt.Sprint(d.Node, " ", d.Reason)
	o.seen.Drops[kind] = append(o.seen.Drops[kind], d.Time.UnixMilli())
}

func (o *observer) noteEnding(how string, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.Endings = append(o.seen.Endings, how)
	if err != nil {
		o.seen.Errors = append(o.seen.Errors, fmt.Sprintf("%.300q", err))
	}
}

// outcome ends the observation: later calls block.
func (o *observer) outcome() *Outcome {
	o.mu.Lock()
	return &o.seen
}

// printable returns another text for all other bytes.
func printable(b []byte) string {
	if b == nil {
		return "null"
	}
	quoted := strconv.Quote(string(b))
	if utf8.Valid(b) && len(quoted) == len(b)+2 {
		return quoted
	}
	return fmt.Sprintf("0x%x", b)
}
