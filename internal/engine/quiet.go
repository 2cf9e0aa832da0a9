package engine

import "github.com/kolkstreams/kolk/internal/engine/progress"

// A task judges its own sources as a progress.Surveyor judges those of others. It goes by what it
// has read, and not by what it has committed.

func (t *Task) patience() progress.Patience {
	return progress.PatienceOf(t.env.MaxIdle, t.env.CloseIdle)
}

// noteQuiet notes since when the inputs have been read to their ends, as far as the task knows, and
// since when their times stand still.
func (t *Task) noteQuiet(now int64) {
	for i := range t.queues {
		q := &t.queues[i]
		if q.isAtEnd() {
			q.endedAt = now
			q.advances.noteEnd(now)
			if q.quietSince < 0 || q.quietSince > now { // see nudging.noteMove
				q.quietSince = now
			}
		} else {
			q.quietSince = -1
		}
		// Its time may also stand still because no records come, or because the task does not take them.
		if q.partitionTime != q.seenTime || q.movedAt < 0 || t.patience().IsPause(max(t.quietFor(i, now), now-q.endedAt)) {
			q.seenTime, q.movedAt = q.partitionTime, now
		}
	}
}

// countsAsRead reports whether nobody waits for a source any longer.
func (t *Task) countsAsRead(input int, now int64) bool {
	p, movedAt := t.patience(), t.queues[input].movedAt
	return p <= 0 || p.IsIdle(t.quietFor(input, now)) || movedAt >= 0 && p.IsStalled(now-movedAt)
}

// quietFor returns for how many ms an input has been at its end; -1 if it is not.
func (t *Task) quietFor(input int, now int64) int64 {
	switch q := &t.queues[input]; {
	case !q.started:
		return Never
	case q.quietSince < 0 || !q.isAtEnd():
		return -1
	default:
		return now - q.quietSince
	}
}

// NoteOutage says that the brokers have been away. Sources are idle only from the next survey on.
func (t *Task) NoteOutage() {
	for i := range t.queues {
		t.queues[i].hasNoLeader = true
	}
	t.awaitBacklog()
}
