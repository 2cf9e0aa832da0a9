package rows

import (
	"bytes"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

func newestVersion(key, row []byte) state.Found {
	return state.Found{Key: key, Value: row[timeSize:], Lo: timeOf(row), Hi: math.MaxInt64}
}

// askMany prepares the answer to all operations but OpGet.
func (h *history) askMany(a *answer, q *state.Question) {
	switch q.Op {
	case state.OpRange:
		a.takeAll(0, &h.latest.Memory, h.latest.all, q.From, q.To, nil)
		a.visit = func(visit func(state.Found) bool) error {
			_, err := a.merge(a.recent[0], a.scanSlot(0), q.From, q.To, nil, func(name, row []byte) bool {
				return visit(newestVersion(name, row))
			})
			return err
		}
	case state.OpFetch:
		oldest := h.oldest()
		from, to := endedName(nil, q.Key, 0), endedName(nil, q.Key, math.MaxInt64)
		a.take(0, &h.latest.Memory, h.latest.all, q.Key)
		a.takeAll(1, &h.past.Memory, h.past.all, from, to, nil)
		a.visit = func(visit func(state.Found) bool) error {
			goes, err := a.merge(a.recent[1], a.scanSlot(1), from, to, nil, func(name, row []byte) bool {
				return timeOf(row) <= oldest || len(row) == timeSize || row[timeSize] != hasValue ||
					visit(state.Found{Key: q.Key, Value: row[timeSize+1:], Lo: timeOf(name[len(name)-8:]), Hi: timeOf(row)})
			})
			if !goes {
				return err
			}
			row, err := a.get(0, q.Key)
			if row != nil {
				visit(newestVersion(q.Key, row))
			}
			return err
		}
	case state.OpPeriod:
		h.askPeriod(a, q)
	default:
		a.visit = notAnswered
	}
}

// takeHorizon returns a function for a.visit, which gives the first time that the history of the
// last commit covers.
func (h *history) takeHorizon(a *answer) func() (int64, error) {
	a.take(1, &h.past.Memory, h.past.all, []byte{clock})
	keep, retention := h.latest.env.Keep, h.keep
	if keep != nil {
		keep = new(*keep) // the engine changes it
	}
	return func() (int64, error) {
		observed, err := a.get(1, []byte{clock})
		if observed == nil {
			return math.MaxInt64, err
		}
		return keep.CommittedHorizon(timeOf(observed), retention), nil
	}
}

// askPeriod finds the versions that OpGet finds for any time of a period.
func (h *history) askPeriod(a *answer, q *state.Question) {
	from, to := endedName(nil, q.Key, 0), append(endedName(nil, q.Key, max(q.Hi, 0)), 0)
	horizon := h.takeHorizon(a)
	a.take(0, &h.latest.Memory, h.latest.all, q.Key)
	a.takeAll(1, &h.past.Memory, h.past.all, from, to, nil)
	a.visit = func(visit func(state.Found) bool) error {
		lo, err := horizon()
		if lo = max(lo, q.Lo); err != nil || q.Lo > q.Hi {
			return err
		}
		row, err := a.get(0, q.Key)
		newest := func() bool { return row == nil || timeOf(row) > q.Hi || visit(newestVersion(q.Key, row)) }
		if err != nil || a.isReverse && !newest() {
			return err
		}
		recent := slices.DeleteFunc(a.recent[1], func(r recentRow) bool { return bytes.Equal(r.name, []byte{clock}) })
		goes, err := a.merge(recent, a.scanSlot(1), from, to, nil, func(name, row []byte) bool {
			start := timeOf(name[len(name)-8:])
			return max(lo, start) > q.Hi || timeOf(row) <= max(lo, start) || len(row) == timeSize ||
				row[timeSize] != hasValue || visit(state.Found{Key: q.Key, Value: row[timeSize+1:], Lo: start, Hi: timeOf(row)})
		})
		if goes && !a.isReverse {
			newest()
		}
		return err
	}
}
