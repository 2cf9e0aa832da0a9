//go:build scenarios

package simulator

import (
	"encoding/json/v2"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/erase"
)

const erasedEverywhere = "state erase --all-stores of a key that has rows"

// eraseEverywhere erases the secret key with one command, beside faults. Afterwards a changelog may
// have a row of the key only if the command has said so.
func (s *run) eraseEverywhere(r *rand.Rand, app string, g *graph.Graph) error {
	stores := make(map[string]*state.Decl) // by changelog
	var logs []string
	for _, sub := range g.Subs {
		for _, d := range sub.Stores {
			stores[graph.LogTopic(app, d)] = d
			logs = append(logs, graph.LogTopic(app, d))
		}
	}
	if len(logs) == 0 {
		return nil
	}
	before, err := s.liveRows(logs)
	if err != nil {
		return err
	}
	if r.IntN(2) == 0 {
		s.begin(Move{Kind: pick(r, "kill", "drain", "abort", "lost response", "cut"), After: upTo(r, time.Second),
			Seed: r.Uint64()})
	}
	report, err := s.insistOnErase(r, app)
	if err != nil || !s.sleep(commits) {
		return err
	}
	after, err := s.liveRows(logs)
	if err != nil {
		return err
	}
	left := make(map[string]int)
	for row := range after {
		if d := stores[row.topic]; isSecretRow(d, row.key) {
			left[d.Name]++
		}
	}
	for _, x := range report.Stores {
		if x.Refused != "" && !refusals.MatchString(x.Refused) {
			return fmt.Errorf("state erase --all-stores is refused in %s: %s", x.Name, x.Refused)
		}
		if x.Skipped != "" || x.Refused != "" || left[x.Name] <= x.Left {
			delete(left, x.Name)
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("state erase --all-stores has left rows that it does not list: %v", left)
	}
	for row := range before {
		if _, isLive := after[row]; !isLive && isSecretRow(stores[row.topic], row.key) {
			s.reached(erasedEverywhere)
		}
	}
	return nil
}

// isSecretRow reports whether a row has the secret key, or is that key's row in a window's group.
func isSecretRow(d *state.Decl, name string) bool {
	owner, _ := d.Owner([]byte(name))
	isMember := d.Layout.Erasure.IsMember
	if isMember != nil && isMember([]byte(name[:len(name)-state.WindowTail]), []byte(secret)) {
		return true
	}
	return string(owner) == secret
}

// insistOnErase runs the command until it prints its report. The first run may be killed.
func (s *run) insistOnErase(r *rand.Rand, app string) (erase.Report, error) {
	const verb, args = "state erase", "--all-stores -o json " + secret
	c := s.newCall(app, verb, args)
	// The command writes by HTTP, so the faults of risk, which wait for a write to Kafka, miss it.
	if first, after := c, upTo(r, 100*ms, 2*time.Second); r.IntN(2) == 0 {
		s.moving.Go(func() {
			if sleep(first.ended, after) {
				s.reached("state erase --all-stores, killed and run again")
				first.isKilled.Store(true)
				first.cancel()
			}
		})
	}
	for attempt := 0; ; attempt++ {
		s.execute(c)
		if text := c.json(); text != nil {
			var result struct {
				Plan erase.Report `json:"plan"`
			}
			err := json.Unmarshal(text, &result)
			return result.Plan, err
		}
		if attempt == 4 || !s.sleep(15*time.Second) {
			return erase.Report{}, fmt.Errorf("state erase --all-stores prints no report: %s", c.lastLine())
		}
		c = s.newCall(app, verb, args)
	}
}
