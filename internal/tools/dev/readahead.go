package dev

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// A line that is processed as it comes can be overtaken by no other. So if the topology sorts an
// input, dev first looks whether the lines are out of order, and then reads them as a backlog.
// Lines that are in order still go one by one, which gives the same output each time.

// pipeEndsWithin is how long dev reads ahead in a pipe, which may never end.
const pipeEndsWithin = 2 * time.Second

// source gives the lines of the input.
type source struct {
	ahead  []*line // are read, and not taken yet
	rest   <-chan *line
	isFile bool
}

func newSource(ctx context.Context, r io.Reader) source {
	src := source{isFile: isFile(r)} // once reading has begun, the seek would race with it
	src.rest = readLines(ctx, r)
	return src
}

// readAhead reads up to the end of the input, or up to a line that cannot be parsed. With
// isPatient, it waits for the end of a pipe too.
func (src *source) readAhead(ctx context.Context, isPatient bool) error {
	var late <-chan time.Time
	if !isPatient && !src.isFile {
		late = time.After(pipeEndsWithin)
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-late:
			return nil
		case l, ok := <-src.rest:
			if !ok {
				return nil
			}
			src.ahead = append(src.ahead, l)
			if l.err != nil {
				return nil
			}
		}
	}
}

// takeAhead removes the lines that are read.
func (src *source) takeAhead() []*line {
	ahead := src.ahead
	src.ahead = nil
	return ahead
}

// endWith makes a bad line the last one.
func (src *source) endWith(err error) {
	none := make(chan *line)
	close(none)
	src.ahead, src.rest = []*line{{err: err}}, none
}

// all returns the lines that are not taken yet.
func (src *source) all(ctx context.Context) <-chan *line {
	lines, ahead := make(chan *line, cap(src.rest)), src.takeAhead()
	pass := func(l *line) bool {
		select {
		case lines <- l:
			return true
		case <-ctx.Done():
			return false
		}
	}
	go func() {
		defer close(lines)
		for _, l := range ahead {
			if !pass(l) {
				return
			}
		}
		for l := range src.rest {
			if !pass(l) {
				return
			}
		}
	}()
	return lines
}

// isFile reports whether an input has an end.
func isFile(r io.Reader) bool {
	f, ok := r.(io.Seeker)
	if !ok {
		return false
	}
	_, err := f.Seek(0, io.SeekCurrent)
	return err == nil
}

func (s *session) sortsAnInput() bool {
	return slices.ContainsFunc(s.sources, func(in *graph.Input) bool { return in.Disorder > 0 })
}

// hasOlderLine reports whether a line that is read ahead should go before an earlier one.
func (s *session) hasOlderLine() bool {
	newest, stamp, now := make(newestLines), time.Time{}, time.Now()
	usual := cmp.Or(s.inputs...)
	for _, l := range s.lines.ahead {
		stamp = cmp.Or(l.Time, stamp)
		t, _ := s.catalog.Topic(cmp.Or(l.Topic, s.Topic, usual))
		err := cmp.Or(l.err, l.parse(t))
		if err != nil { // it ends the input
			return false
		}
		r := engine.Record{Key: l.key, Value: l.value, Time: cmp.Or(stamp, now).UnixMilli()}
		if s.isOlder(newest, t.Name, &r) {
			return true
		}
	}
	return false
}
