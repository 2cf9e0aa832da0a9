package cluster

import (
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// EndStart ends the effect of Config.IsStarting. From now on, callers of Retry get its error after
// a minute, so that they can report what they wait for.
func (c *Cluster) EndStart() { c.isStarting.Store(false) }

// untilStarted lifts the time limit of a policy while the instance starts. A topic that stays
// unknown is no outage, so it keeps the limit.
func (c *Cluster) untilStarted(what string, p retry.Policy) retry.Policy {
	if !c.isStarting.Load() {
		return p
	}
	lastOutage, logged := time.Now(), time.Now()
	return retry.Policy{Pause: p.Pause, If: func(err error) bool {
		if !p.If(err) {
			return false
		}
		// A broker that is just back may not know its topics yet, so the limit counts from then.
		if IsGone(err) || !c.isStarting.Load() {
			return time.Since(lastOutage) < p.Within
		}
		lastOutage = time.Now()
		if time.Since(logged) >= p.Within/2 {
			logged = time.Now()
			c.Log.Warn("the start waits for the brokers; trying again", "what", what, "error", err)
		}
		return true
	}}
}
