//go:build drills

package drills

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

// killer counts the kills in all rounds of a drill.
type killer struct {
	sync.Mutex
	verbs map[string]*victim // by the command of the page
}

type victim struct {
	took        time.Duration // by the whole runs together
	runs, kills int
}

// missing returns the number of kills that the least killed command lacks.
func (k *killer) missing() (n int) {
	for _, v := range k.verbs {
		n = max(n, *kills-v.kills)
	}
	return n
}

func (k *killer) String() (s string) {
	for _, line := range slices.Sorted(maps.Keys(k.verbs)) {
		s += fmt.Sprintf("%15d kills of: %s\n", k.verbs[line].kills, line)
	}
	return s
}

// killsInARow is how often a round kills a command at most. So repeated runs are killed too.
const killsInARow = 7

// interrupt kills a command at random parts of its mean time, and starts it again. The first round
// only measures that time.
func (d *drill) interrupt(documented, line string) (last *process, wasKilled bool) {
	k := d.killer
	k.Lock()
	v := k.verbs[documented]
	moments := []time.Duration{patience}
	if v == nil {
		v = new(victim)
		k.verbs[documented] = v
	} else {
		moments = make([]time.Duration, min(*kills, killsInARow))
		for i := range moments {
			moments[i] = time.Duration(d.random.Float64() * float64(v.took) / float64(max(v.runs, 1)))
		}
		slices.Sort(moments) // after a late kill, little is left to interrupt
	}
	k.Unlock()

	for _, moment := range moments {
		p, began := d.spawn(admin.Writes, line), time.Now()
		select {
		case <-p.Done():
		case <-time.After(moment):
			d.ok(p.Kill())
		}
		k.Lock()
		if p.State().Exited() {
			v.took, v.runs = v.took+time.Since(began), v.runs+1
			k.Unlock()
			return p, wasKilled
		}
		v.kills++
		wasKilled = true
		k.Unlock()
		d.Logf("killed after %v: %s\n%s", moment, line, p.output())
		if strings.Contains(line, "catch-up") { // its instance stays a member for the session timeout
			d.joined()
		}
	}
	return d.spawn(admin.Writes, line), wasKilled
}
