package takeover

import (
	"sync/atomic"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
)

// member is an instance of a contender.
type member struct {
	*bench.Process
	dir               string
	isReady, isEnding atomic.Bool
	current           atomic.Int64 // tasks and standbys that have caught up
}

// startMember starts an instance. It calls fail if the instance ends by itself.
func startMember(c bench.Contender, f contract.Flags, fail func(error)) (*member, error) {
	p, err := c.Start(f)
	if err != nil {
		return nil, err
	}
	m := &member{Process: p, dir: f.StateDir}
	go func() {
		for e := range p.Events() {
			switch e.Event {
			case "running":
				m.isReady.Store(true)
			case "current":
				m.current.Store(e.Tasks)
			}
		}
		if !m.isEnding.Load() {
			fail(p.Ended())
		}
	}()
	return m, nil
}

func (m *member) terminate() error {
	_, _, err := m.End()
	return err
}
