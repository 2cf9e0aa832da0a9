package changelog

import (
	"cmp"
	"sync"
	"time"
)

// The rate is measured over the last one to two rateWindows.
const rateWindow = 4 * time.Second

// Progress tells how far a restore is. Pass a new Progress to [Reader.Restore]. Any goroutine may
// call State before, during and after the restore.
type Progress struct {
	mu       sync.Mutex
	state    State
	older    mark // start of the measurement of the rate
	newer    mark // replaces older after rateWindow
	finished time.Time
	// earlierStall is the StalledSince of the last call of Restore, until the position moves.
	earlierStall time.Time
	// written returns the part of the rows that is written; nil without a bulk load. The pointer
	// keeps Progress comparable.
	written *func() float64
}

// mark is how far the restore was at one moment.
type mark struct {
	at      time.Time
	records float64 // read, and written by a bulk load
}

// State describes a restore at one moment.
type State struct {
	Topic     string
	Partition int32
	// From is the offset at which the restore began. Position is the offset that is read next. From
	// is -1 until the start of the log is known.
	From, Position, End int64
	// Records is the number of records that were passed to the store, and Bytes the size of their
	// keys and values. Position also moves over aborted records, markers and holes. So it may grow
	// faster than Records.
	Records, Bytes int64
	// Started is when the restore began. It is zero before. Took is the time since then, or the
	// duration of the whole restore once it is done.
	Started time.Time
	Took    time.Duration
	// Share is how much of the work is done, from 0 to 1. After Position has reached End, a bulk load
	// still has to write the rows.
	Share float64
	// Rate is the number of records per second, over the last seconds. While a bulk load writes the
	// rows, it is the number of records whose rows were written. Once the restore is done, it is the
	// average of the whole restore.
	Rate float64
	// Left is the estimated time until the restore is done. It is zero when the restore is done,
	// and while there is no estimate.
	Left time.Duration
	// StalledSince is when Position last moved, if that is longer ago than Config.StallAfter.
	// Otherwise it is zero.
	StalledSince time.Time
	// Done reports whether the restore is complete. It stays false if the restore has failed.
	Done bool

	load bulkLoad
}

// bulkLoad says how far a bulk load is. A restore without a bulk load has the zero value.
type bulkLoad struct {
	isUsed  bool
	written float64   // the part of the rows that is written, from 0 to 1
	began   time.Time // when the last record was read, and the load began to write
}

// Plan says what a restore will read, before it begins. start is the first offset of the log.
func (p *Progress) Plan(logRange Range, start int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	from := max(logRange.From, start)
	p.state = State{Topic: logRange.Topic, Partition: logRange.Partition, From: from, Position: from,
		End: max(from, logRange.End)}
}

// Load says that the records go to a bulk load, which writes their rows after Restore. written
// returns the part that is written, from 0 to 1. The restore is done when Finish is called.
func (p *Progress) Load(written func() float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.written = nil
	if written != nil {
		p.written = &written
	}
	p.state.load.isUsed = true
}

// Finish ends the restore after a bulk load.
func (p *Progress) Finish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.finish()
}

// State returns the current state of the restore.
func (p *Progress) State() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.state
	if s.Started.IsZero() {
		return s
	}
	if s.Done {
		s.Share, s.load.written = 1, 1
		if s.Took = p.finished.Sub(s.Started); s.Took > 0 {
			s.Rate = float64(s.Records) / s.Took.Seconds()
		}
		return s
	}
	now := time.Now()
	s.Took = now.Sub(s.Started)
	records := float64(s.Records)
	if !s.load.began.IsZero() {
		s.load.written = (*p.written)()
		records *= 1 + s.load.written
		p.measure(now, records)
	}
	if took := now.Sub(p.older.at).Seconds(); took > 0 {
		s.Rate = (records - p.older.records) / took
	}
	if w := workOf([]State{s}); w.all() > 0 {
		s.Share = w.done() / w.all()
	}
	s.Left = taskLeft([]State{s}, now)
	return s
}

func (p *Progress) begin(logRange Range) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, from := time.Now(), logRange.From
	if from < 0 && p.state.Topic != "" { // planned
		from = p.state.From
	}
	// After ErrStalled, callers try again from the same position. The stall goes on then.
	p.earlierStall = time.Time{}
	if was := p.state; was.Topic == logRange.Topic && was.Partition == logRange.Partition && was.Position == from {
		p.earlierStall = was.StalledSince
	}
	p.state = State{Topic: logRange.Topic, Partition: logRange.Partition, From: from, Position: from, End: logRange.End,
		Started: now, StalledSince: p.earlierStall, load: bulkLoad{isUsed: p.written != nil}}
	p.older = mark{at: now}
	p.newer = p.older
}

// startsAt sets the start of the log, for a restore that begins there.
func (p *Progress) startsAt(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.From, p.state.Position = offset, offset
}

func (p *Progress) moved(position int64, records int, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.Position = position
	p.state.Records += int64(records)
	p.state.Bytes += bytes
	p.state.StalledSince, p.earlierStall = time.Time{}, time.Time{}
	p.measure(time.Now(), float64(p.state.Records))
}

// measure keeps the start of the measurement of the rate up to date.
func (p *Progress) measure(now time.Time, records float64) {
	if now.Sub(p.newer.at) >= rateWindow {
		p.older = p.newer
		p.newer = mark{at: now, records: records}
	}
}

func (p *Progress) stalled(since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.StalledSince = cmp.Or(p.earlierStall, since)
}

// done is called when the position has reached the end.
func (p *Progress) done() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.load.isUsed {
		p.state.load.began = time.Now()
		p.state.StalledSince = time.Time{}
	} else {
		p.finish()
	}
}

func (p *Progress) finish() {
	p.finished = time.Now()
	p.state.Done = true
	p.state.StalledSince = time.Time{}
}
