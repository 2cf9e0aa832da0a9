//go:build scenarios

package programs

import (
	"fmt"
	"slices"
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
	// Drops has the event times of the dropped records, by node and reason. With aborts, each time
	// stands once: OnDrop is called again for a record that was rolled back.
	Drops map[string][]int64
	// Delays has the median delay of each output, of the caller's responses and of Peek, in
	// milliseconds. Only programs with steady traffic have them.
	Delays map[string]int64
	// Aborts counts the commits that have failed. RestoredAfterLoss counts the changelog records that
	// were restored after the loss of the disk. They show that the failures have happened, and are not
	// compared.
	Aborts, RestoredAfterLoss int64
	// FailedCalls counts the calls of the caller that have returned an error.
	FailedCalls int
	// Endings says how each start has ended. Errors has their texts and those of failed calls, which a
	// release may change.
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
	program      Description
	seen         Outcome
	began, cause time.Time
	delays       map[string][]time.Duration
	hasLostDisk  bool
}

func newObserver(d Description) *observer {
	return &observer{program: d, began: time.Now(), delays: make(map[string][]time.Duration),
		seen: Outcome{Story: d.Story, Results: make(map[string]map[string][]Result), Drops: make(map[string][]int64)}}
}

// noteCause notes that results may follow from something that happens now.
func (o *observer) noteCause() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cause = time.Now()
}

func (o *observer) noteDelay(of string, delay time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.delays[of] = append(o.delays[of], delay)
}

// noteResponse notes the response to a call that began at sentAt, as a result of the topic
// "caller". An error counts without its text, which a release may change.
func (o *observer) noteResponse(sentAt time.Time, response string, err error) {
	if err != nil {
		response = "an error"
		o.noteFailedCall(err)
	}
	o.noteResult(&kgo.Record{Topic: "caller", Value: []byte(response), Timestamp: sentAt})
}

func (o *observer) noteFailedCall(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.FailedCalls++
	o.seen.Errors = append(o.seen.Errors, fmt.Sprintf("%.300q", err))
}

func (o *observer) noteResult(r *kgo.Record) {
	if o.program.MeasuresDelays() {
		o.noteDelay(r.Topic, time.Since(r.Timestamp))
	}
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
	mayBeRepeat := o.program.HasAborts && slices.Contains(o.seen.Drops[kind], d.Time.UnixMilli())
	if !mayBeRepeat {
		o.seen.Drops[kind] = append(o.seen.Drops[kind], d.Time.UnixMilli())
	}
}

func (o *observer) noteCommit(_ int, _ time.Duration, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		o.seen.Aborts++
	}
}

func (o *observer) noteLostDisk() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hasLostDisk = true
}

func (o *observer) noteRestore(p kolk.RestoreProgress) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.hasLostDisk && p.Done {
		o.seen.RestoredAfterLoss += p.Records
	}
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
	o.seen.Delays = make(map[string]int64)
	for of, delays := range o.delays {
		slices.Sort(delays)
		o.seen.Delays[of] = delays[len(delays)/2].Milliseconds()
	}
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
