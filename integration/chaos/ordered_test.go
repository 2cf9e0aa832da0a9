package chaos

import (
	"maps"
	"testing"
)

// Without faults the job must equal its batch.
func TestOrderedJob(t *testing.T) {
	for _, job := range []string{"ordered", "disorder"} {
		t.Run(job, func(t *testing.T) { compareOrdered(t, newBench(t, job)) })
	}
}

func compareOrdered(t *testing.T, b *bench) {
	for range 3000 {
		b.send(b.job.Next())
	}
	b.send(b.job.Touch()...)
	b.driver.Restart()
	b.send(b.job.Touch()...)
	b.send(b.job.Last()...)
	if got, want := b.rows(), b.job.Want(); !maps.Equal(got, want) {
		t.Errorf("the %d results differ from the %d of the batch", len(got), len(want))
	}
	if n := len(b.driver.Records("app-unpaid")); n < 2*orderedCustomers {
		t.Errorf("%d time-outs prove too little", n)
	}
}
