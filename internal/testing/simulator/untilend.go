//go:build scenarios

package simulator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
)

// untilEnd is the command with which some histories end, after their verdict.
const untilEnd = "run --until-end"

// Its flags.
const allowFuture, keepOpen = "--allow-future", "--keep-open"

// endsInput reports whether the history ends so. CloseIdle would leave nothing to send.
// Corrections, callers and repairs change the results.
func (h *History) endsInput() bool {
	isChosen := h.Simulation == Commands && h.Seed%3 == 0
	return isChosen && h.Case.CloseIdle == 0 && !h.has(correctionMove) && !h.Settings.Callers && !h.Ages
}

var eventTimeLine = regexp.MustCompile(`Event time is at (\S+Z)`)

// endInput runs the command alone or beside the instances, maybe after a run that was killed. When
// it exits, all results must be there.
func (s *run) endInput() error {
	r := rand.New(rand.NewPCG(s.Seed, 1<<33))
	if r.IntN(2) == 0 {
		s.stop(s.application())
	}
	if err := s.mayKeepOpen(); err != nil {
		return fmt.Errorf("after %s %s: %w", untilEnd, keepOpen, err)
	}
	if r.IntN(2) == 0 {
		s.killUntilEnd(allowFuture, r.IntN(pick(r, 10, 60)))
	}
	c := s.execute(s.newCall(s.application(), untilEnd, allowFuture))
	if err := s.judgeExit(c); err != nil {
		return s.judgeFailedEnd(err)
	}
	s.stop("")
	s.endedAt = s.Case.Oldest() // if the topology has no clock
	if line := eventTimeLine.FindStringSubmatch(c.text); line != nil {
		at, err := time.Parse(time.RFC3339Nano, line[1])
		if err != nil {
			return err
		}
		s.endedAt = at.UnixMilli()
	}
	if err := s.judgeBatch(); err != nil {
		return fmt.Errorf("after %s: %w", untilEnd, err)
	}
	return nil
}

var wrongResultsLine = regexp.MustCompile(`Wrong results \((\S+)\)`)

// judgeExit is call.err for a batch job. Exit code 3 is correct if the history has a cause for each
// kind of wrong results that the job names. The oracle still checks the job's results.
func (s *run) judgeExit(c *call) error {
	err := c.err()
	named := wrongResultsLine.FindAllStringSubmatch(c.text, -1)
	if c.code != verbs.Negative || len(named) == 0 {
		return err
	}
	for _, line := range named {
		if !s.canGoWrong(notice.Kind(line[1])) {
			return fmt.Errorf("%w, although nothing explains the notice %s", err, line[1])
		}
	}
	s.tell("that is expected, since the input gives wrong or lost results")
	return nil
}

// canGoWrong reports whether the history has a cause for a notice that shows wrong results.
func (s *run) canGoWrong(kind notice.Kind) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch kind {
	case notice.Dropped, notice.LateAfterNudge: // the models judge the drops
		return slices.ContainsFunc(s.drops, func(d catalog.Drop) bool {
			return slices.Contains(graph.Lossy, string(d.Reason)) || d.Reason == processor.Overflow
		})
	case notice.Skipped:
		return s.has(lettersMove)
	case notice.OutOfOrder, notice.Keys: // the alerts judge those of instances
		_, isOfInstance := s.noticeKinds.Load(kind)
		return isOfInstance || !s.Case.IsWatched()
	}
	return false
}

// judgeFailedEnd returns the error of the command, unless the topology's shape explains it. The
// command then does not say how far event time has come, so the verdict before it is the last one.
func (s *run) judgeFailedEnd(failure error) error {
	top, err := s.build(s.application())
	if err != nil || !s.Case.ExpectsAtEnd(top, failure) {
		return errors.Join(failure, err)
	}
	s.hasEndFailed = true
	s.tell("that is expected, since the results wait for a topic that ends after them")
	return nil
}

// mayKeepOpen runs the command for an input that continues, in half of the histories. Its results
// are judged as those of a service, so it must send nothing that only the end makes due.
func (s *run) mayKeepOpen() error {
	r := rand.New(rand.NewPCG(s.Seed, 1<<33+1))
	if r.IntN(2) == 0 {
		return nil
	}
	if r.IntN(2) == 0 {
		s.killUntilEnd(keepOpen, r.IntN(pick(r, 10, 30)))
	}
	c := s.execute(s.newCall(s.application(), untilEnd, keepOpen))
	if err := s.judgeExit(c); err != nil {
		return err
	}
	return s.judgeBatch()
}

// judgeBatch checks the outputs and the database after the command has exited.
func (s *run) judgeBatch() error {
	_, err := s.read(s.outputs)
	if err == nil {
		err = s.judge()
	}
	if err == nil && s.has(sinkMove) {
		err = s.checkSink()
	}
	return err
}

// killUntilEnd runs the command, and kills it after some writes.
func (s *run) killUntilEnd(flag string, writes int) {
	c := s.newCall(s.application(), untilEnd, flag)
	s.killAfter(c, "killed batch job", []kmsg.Key{kmsg.Produce, kmsg.EndTxn}, writes)
}

// setUpUntilEnd gives the instance of the command the SQL sink that all others have.
func (s *run) setUpUntilEnd(c *call) func(context.Context, *kolk.App) error {
	return func(_ context.Context, a *kolk.App) error {
		if c.verb == untilEnd && s.has(sinkMove) {
			db := s.attachSink(a, &c.process)
			s.background.Go(func() {
				<-c.ended
				db.Close()
			})
		}
		return nil
	}
}
