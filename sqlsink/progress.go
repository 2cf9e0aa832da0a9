package sqlsink

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// progress is how far a partition is behind. Its ends come from another goroutine, so that the lag
// grows while the partition waits.
type progress struct {
	started time.Time

	mu            sync.Mutex
	next, end     int64
	isKnown       bool // next is from the database
	isMeasured    bool // end is from the last request
	rows, retries int64
	caughtUp      time.Time // all that the partition had at this time is written; zero if unknown
	marks         []mark    // ends that are not reached yet, in order
}

// mark is the end of a partition at some time.
type mark struct {
	end int64
	at  time.Time
}

const maxMarks = 1000

// sawEnd notes the last stable offset at a time. published stands in while the database is down.
func (p *progress) sawEnd(end int64, at time.Time, published int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.end, p.isMeasured = end, true; !p.isKnown {
		p.next = max(published, 0)
	}
	if n := len(p.marks); n > 0 && p.marks[n-1].end >= end {
		p.marks = p.marks[:n-1]
	} else if n == maxMarks {
		for i := range n / 2 {
			p.marks[i] = p.marks[2*i]
		}
		p.marks = p.marks[:n/2]
	}
	p.marks = append(p.marks, mark{end, at})
	p.passMarks()
}

func (p *progress) missEnd() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isMeasured = false
}

func (p *progress) move(next, rows int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next, p.isKnown, p.rows = next, true, p.rows+rows
	p.passMarks()
}

func (p *progress) passMarks() {
	for ; p.isKnown && len(p.marks) > 0 && p.marks[0].end <= p.next; p.marks = p.marks[1:] {
		p.caughtUp = p.marks[0].at
	}
}

// reset sets a position that this partition has not reached by writing.
func (p *progress) reset(next int64, caughtUp time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next, p.isKnown, p.caughtUp = next, true, caughtUp
	p.passMarks()
}

func (p *progress) retry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.retries++
}

func (p *progress) lastEnd() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.end
}

func (p *progress) lastCaughtUp() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.caughtUp
}

func (p *progress) state(index int32) report.SinkPartition {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := report.SinkPartition{Partition: index, Started: p.started, Lag: max(0, p.end-p.next), Rows: p.rows,
		Retries: p.retries, IsMeasured: p.isMeasured}
	if s.Lag > 0 {
		s.Behind = max(0, time.Since(cmp.Or(p.caughtUp, p.started)))
	}
	return s
}

// owned has the partitions of this process. Its lock is never held over another one.
type owned struct {
	mu  sync.Mutex
	all map[int32]*progress
}

// set adds a partition, or removes it for nil.
func (o *owned) set(index int32, p *progress) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.all[index] = p; p == nil {
		delete(o.all, index)
	}
}

func (o *owned) now() map[int32]*progress {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.all)
}

func (m *member) state() report.SinkState {
	s, all := report.SinkState{Name: m.name, Topic: m.topic, Total: int(m.total.Load())}, m.owned.now()
	for _, index := range slices.Sorted(maps.Keys(all)) {
		s.Partitions = append(s.Partitions, all[index].state(index))
	}
	return s
}

// measure gives the partitions their ends. Those without an answer keep their last ones.
func (m *member) measure(ctx context.Context, cl *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, 2*checkEvery)
	defer cancel()
	at := time.Now()
	ends, published := cluster.List(ctx, cl, cluster.Stable, m.topic), m.published(ctx, cl)
	for index, p := range m.owned.now() {
		if end, err := ends.At(m.topic, index); err == nil {
			p.sawEnd(end, at, published.At(m.topic, index).Next)
		} else {
			p.missEnd()
		}
	}
}

// note is the metadata of an offset in the group, for the other processes and the next owner. Times
// are in Unix ms, and 0 if there is none. 598abfd neither writes nor reads it.
type note struct {
	Version  int   `json:"sqlsink"`
	At       int64 `json:"at"`
	CaughtUp int64 `json:"caught_up,omitempty"`
	Gap      gap   `json:"gap,omitzero"`

	Contents contents  `json:"contents,omitzero"`
	Writes   signature `json:"writes,omitzero"`
}

const noteVersion = 1

// published returns the offsets of the group that can be read now. No row depends on them.
func (m *member) published(ctx context.Context, cl *kgo.Client) cluster.GroupOffsets {
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	all, _ := (&cluster.Cluster{Admin: kadm.NewClient(cl)}).FetchCommitted(ctx, m.groupName(), false)
	return all
}

// inherit takes over the note of the last owner, unless the database has gone back since.
func (p *partition) inherit(ctx context.Context) (caughtUp time.Time) {
	var n note
	o := p.published(ctx, p.group).At(p.topic, p.index)
	if json.Unmarshal([]byte(o.Stamped), &n) != nil || n.Version != noteVersion || o.Next > p.at.next {
		return time.Time{}
	}
	p.contents = n.Contents
	if o.Next < p.at.next { // the note does not know the last records
		p.contents.MayBeEmpty = false
	}
	if p.gap = n.Gap; n.CaughtUp == 0 {
		return time.Time{}
	}
	return time.UnixMilli(n.CaughtUp)
}

// publish copies the offset to the group, and reports whether the coordinator has taken this
// process for a member. The group's client commits only what it has fetched itself.
func (p *partition) publish(ctx context.Context, cl *kgo.Client) (isMember bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	p.publishedAt = time.Now()
	n := note{Version: noteVersion, At: p.publishedAt.UnixMilli(), Gap: p.gap, Contents: p.contents, Writes: p.signature}
	if at := p.progress.lastCaughtUp(); !at.IsZero() {
		n.CaughtUp = at.UnixMilli()
	}
	text, _ := json.Marshal(n)
	req, t := kmsg.NewPtrOffsetCommitRequest(), kmsg.OffsetCommitRequestTopic{Topic: p.topic}
	_, _ = hex.Decode(t.TopicID[:], []byte(p.at.topicID)) // locate has compared it with the real one
	t.Partitions = []kmsg.OffsetCommitRequestTopicPartition{
		{Partition: p.index, Offset: p.at.next, LeaderEpoch: -1, Metadata: new(string(text))}}
	req.Group, req.Topics = p.groupName(), append(req.Topics, t)
	req.MemberID, req.Generation = p.group.GroupMetadata()
	resp, err := req.RequestWith(ctx, cl) // the next one makes up for a failure
	return err == nil && len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 &&
		resp.Topics[0].Partitions[0].ErrorCode == 0
}
