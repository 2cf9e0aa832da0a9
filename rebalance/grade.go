package rebalance

import "maps"

// Grade says how soon a member could run a task whose stores it has open.
type Grade uint8

// The grades. A replica is a standby or a warm-up: the stores of a task, following their
// changelogs.
const (
	Loading Grade = iota // the replica has not caught up, or the task is being restored
	Warm                 // the replica has caught up
	Failed               // the replica cannot catch up, so nobody waits for it
	Running              // the task runs here
)

func (g Grade) isWarm() bool { return g == Warm || g == Running }

// gradesToSend completes the result of Config.Grades, for the moments in which stores change hands
// within the member. The lock is held.
func (b *Balancer) gradesToSend(now map[TaskID]Grade) map[TaskID]Grade {
	out := make(map[TaskID]Grade, len(now))
	for _, t := range b.current.Replicas {
		out[t] = Loading
	}
	maps.Copy(out, now)
	for _, t := range b.current.Tasks {
		// A task that is being promoted must not move on to the next warm replica.
		if len(b.claimed) > 0 && b.sent.grades[t] == Warm && out[t] != Running {
			out[t] = Warm
		}
	}
	maps.DeleteFunc(out, func(t TaskID, _ Grade) bool { return t.Sub < 0 || t.Partition < 0 })
	return out
}
