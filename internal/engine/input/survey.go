package input

import "github.com/kolkstreams/kolk/internal/engine/progress"

// Question is the state of the queues before a survey is asked for.
type Question struct {
	at      int64
	known   []int64           // by input: the records before this offset were on the broker
	barrier *progress.Barrier // of the round that waits for rows
}

// Question returns the question for the survey that is asked for next.
func (qs *Queues) Question(now int64) Question {
	return Question{at: now, known: qs.knownEnds(), barrier: qs.awaited.barrier}
}

// knownEnds returns, by input, the offset before which all records are known to be on the broker.
func (qs *Queues) knownEnds() []int64 {
	ends := make([]int64, len(qs.all))
	for i := range qs.all {
		ends[i] = max(qs.all[i].position, qs.all[i].end)
	}
	return ends
}

// Answer takes the survey for a question, and reports whether a record may have waited for it.
func (qs *Queues) Answer(question Question, s *progress.Survey) (isNew bool) {
	if s.HasOffsets {
		hasRows := qs.passRound(question.barrier, s)
		hasCommonPlace := qs.noteCommonPlace(s)
		hasPermit := qs.notePermits(question, s)
		hasLimit := qs.noteTurn(s)
		isNew = hasRows || hasCommonPlace || hasPermit || hasLimit
	}
	hasEnds := qs.confirmEnds(question, s)
	return isNew || hasEnds
}
