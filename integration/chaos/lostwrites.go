package chaos

import (
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/testing/powerloss"
)

// loseWrites kills a member, and restarts it on a disk that has lost what was not synced.
func (r *run) loseWrites(m *member) (string, error) {
	if err := m.Kill(); err != nil {
		return "", err
	}
	isReboot := r.random.IntN(2) == 0
	images, err := powerloss.Imitate(r.random, m.dir, isReboot)
	what := fmt.Sprintf("starts again with %d images, after a reboot: %v", images, isReboot)
	return what, errors.Join(err, r.fleet.restart(m, false))
}
