package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Question is the state of a task before a survey is asked for.
type Question struct {
	clocks *clocks.Question
}

// Needs returns when the task wants a survey. Call it often: it also notes since when clocks and
// inputs stand still. After an error, the task must be rolled back or closed.
func (t *Task) Needs(now int64) (n clocks.Needs, err error) {
	n = clocks.NoNeeds()
	isRunning := t.failed == nil && !t.commitFirst && !t.isFrozen
	if !isRunning || !t.clocks.MayNeedSurveys() {
		return n, t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	return t.clocks.Needs(now), nil
}

// Question returns the question for a survey that the driver asks for next. Call Needs before.
func (t *Task) Question(now int64) *Question {
	return &Question{clocks: t.clocks.Question(now)}
}

// Answer gives the task the survey for a question, and reports whether it has anything new. After
// an error, the task must be rolled back or closed.
func (t *Task) Answer(q *Question, s *progress.Survey) (isNew bool, err error) {
	if t.failed != nil {
		return false, nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	return t.clocks.Answer(q.clocks, s), nil
}
