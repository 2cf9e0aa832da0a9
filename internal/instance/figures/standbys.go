package figures

import "github.com/kolkstreams/kolk/internal/instance/report"

// standbyKinds has the values of the label kind, by report.Replica.IsWarmUp.
var standbyKinds = map[bool]string{false: "standby", true: "warmup"}

// foldStandbys adds a series for standbys and one for warm-ups, also if there are none.
func (v *view) foldStandbys(fold func(float64, report.Replica) float64, labels ...string) {
	for isWarmUp, kind := range standbyKinds {
		value := 0.0
		for _, r := range v.Replicas {
			if r.IsWarmUp == isWarmUp {
				value = fold(value, r)
			}
		}
		v.set(value, append([]string{kind}, labels...)...)
	}
}

func (v *view) standbyLag() {
	v.foldStandbys(func(sum float64, r report.Replica) float64 { return sum + float64(r.Lag) })
}

func (v *view) standbyAge() {
	v.foldStandbys(func(most float64, r report.Replica) float64 { return max(most, r.Age().Seconds()) })
}

func (v *view) countStandbys() {
	for state := report.ReplicaLoading; state <= report.ReplicaFailed; state++ {
		v.foldStandbys(func(n float64, r report.Replica) float64 {
			if r.State == state {
				n++
			}
			return n
		}, state.String())
	}
}
