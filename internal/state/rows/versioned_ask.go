package rows

import (
	"math"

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
			_, err := merge(a.recent[0], a.scanSlot(0), q.From, q.To, nil, func(name, row []byte) bool {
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
			goes, err := merge(a.recent[1], a.scanSlot(1), from, to, nil, func(name, row []byte) bool {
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
	default:
		a.visit = notAnswered
	}
}
