package savepoint

import (
	"time"

	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// clockMargin is how far the clocks of an instance and of `savepoint create` may differ.
const clockMargin = time.Minute

// Includes reports whether a correction came before the savepoint.
func (m *Manifest) Includes(e correction.Entry) bool {
	includes, _ := m.Order(e)
	return includes
}

// Order is Includes, and says whether that is sure. The two times are from two machines. So if
// they are close, the offsets of the task decide, unless those are the same.
func (m *Manifest) Order(e correction.Entry) (includes, isSure bool) {
	isEarlier := e.Time.Before(m.Created)
	if m.Created.Sub(e.Time).Abs() > clockMargin {
		return isEarlier, true
	}
	for topic, next := range e.Offsets {
		if saved := m.Topic(topic).Committed(e.Partition).Next; min(saved, next) >= 0 && saved != next {
			return saved > next, true
		}
	}
	return isEarlier, false
}
