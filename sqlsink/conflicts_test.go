package sqlsink

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyConflictsThatComeBackAtOnceLengthenTheTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c conflicts
		for i, step := range []struct{ after, want time.Duration }{
			{0, minAlone}, {5 * time.Minute, minAlone}, {5 * time.Minute, minAlone},
			{minAlone + time.Second, time.Minute}, {time.Second, time.Minute}, {time.Minute, 2 * time.Minute},
			{5 * time.Minute, minAlone},
		} {
			<-time.After(step.after)
			c.add(conflict{errors.New("a deadlock"), true})
			if c.span != step.want || strings.Contains(c.problem(), "a deadlock") != (step.want > minAlone) {
				t.Errorf("step %d: alone for %v, want %v; the notice is %q", i, c.span, step.want, c.problem())
			}
		}
	})
}
