package progress

// Patience is how long a source partition must be at its end before it takes the time of others.
// All its times are in ms.
type Patience int64

// stalled is how long the event time of a partition may stand still at least.
const stalled = 10_000

// PatienceOf returns the patience for the settings MaxIdle and CloseIdle. After CloseIdle, the wall
// clock moves a partition on.
func PatienceOf(maxIdle, closeIdle int64) Patience {
	if closeIdle > 0 {
		return Patience(min(maxIdle, closeIdle))
	}
	return Patience(maxIdle)
}

// IsIdle reports whether a partition has been at its end long enough.
func (p Patience) IsIdle(quiet int64) bool { return quiet >= int64(p) }

// IsStalled reports whether its event time has stood still for too long, although its task keeps up
// with it. Its records are old then, or have wrong event times.
func (p Patience) IsStalled(still int64) bool { return still >= stalled && still/2 >= int64(p) }

// IsPause reports whether it has had no records for so long that the time of IsStalled restarts.
func (p Patience) IsPause(quiet int64) bool { return quiet >= max(stalled/2, int64(p)) }
