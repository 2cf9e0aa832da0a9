package topologytest

import "slices"

// DelayCalls lets the results of LookUpAsync come at random later moments and in any order, as in
// an application. Meanwhile tasks take further records, commit and crash. It needs RandomSpeeds,
// whose seed decides the moments. When Driver.CatchUp returns, all results have been sent.
//
// The function is still called at once, one call at a time, so the same seed gives the same run.
func DelayCalls() Option { return option(func(o *options) { o.delaysCalls = true }) }

// delay implements engine.Env.Delay.
func (d *Driver) delay(end func()) { d.delayed = append(d.delayed, end) }

// endSomeCalls reports whether any call was under way.
func (d *Driver) endSomeCalls() bool {
	if len(d.delayed) == 0 {
		return false
	}
	odds := 1 << d.speeds.IntN(6)
	d.delayed = slices.DeleteFunc(d.delayed, func(end func()) bool {
		ends := d.speeds.IntN(odds) == 0
		if ends {
			end()
		}
		return ends
	})
	return true
}
