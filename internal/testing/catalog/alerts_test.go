//go:build scenarios

package catalog

import (
	"errors"
	"testing"
	"time"
)

func TestWrongResultOfAStrictCaseNeedsAnAlertThatNamesTheSlowInput(t *testing.T) {
	ofTable := Alert{"order of input in-n02/0", "records of in-n02 are slow"}
	ofStream := Alert{"order of input in-n00/0", "records of in-n00 are slow"}
	ofKeys := Alert{"operator n03, reason no_row", "records of in-n02 found no row"}
	for name, x := range map[string]struct {
		bad             BadInput
		alerts          []Alert
		differs, passes bool
	}{
		"right and quiet":        {passes: true},
		"false alert":            {alerts: []Alert{ofTable}},
		"keys without rows":      {alerts: []Alert{ofKeys}, passes: true},
		"wrong":                  {differs: true},
		"slow and right":         {bad: SlowProducer, passes: true},
		"slow and silent":        {bad: SlowProducer, differs: true},
		"slow and named":         {bad: SlowProducer, alerts: []Alert{ofTable}, differs: true, passes: true},
		"another input is named": {bad: SlowProducer, alerts: []Alert{ofStream}, differs: true},
		"another alert":          {bad: SlowProducer, alerts: []Alert{ofKeys}, differs: true},
	} {
		c := example(priced, prices, func(choices []choice) { choices[2].badInput = x.bad })
		c.IsStrict, c.isWatched, c.MaxDelay = true, true, time.Second
		o, err := atRandomSpeeds(c, 0, Hooks{})
		if err != nil {
			t.Fatal(err)
		}
		if x.differs {
			o = withLastPrice(o)
		}
		o.Alerts = x.alerts
		j := c.newJudge(o)
		j.mayHaveClosed = x.bad == SlowProducer // an example has no moments of arrival
		if err := gravest(j.judgeOrder(), j.judgeAlerts()); (err == nil) != x.passes {
			t.Errorf("%s: the verdict is %v; want it to pass: %v", name, err, x.passes)
		}
	}
}

func TestWrongClockNeedsAnAlertThatNamesItsInput(t *testing.T) {
	c := example(priced, prices, func(choices []choice) { choices[2].badInput = WrongClock })
	if err := c.newJudge(Observed{}).judgeAlerts(); !errors.Is(err, ErrMissing) {
		t.Errorf("without an alert, the verdict is %v", err)
	}
	named := Alert{"operator in-n02-source, reason ahead", "1 of the last 2 records, from in-n02, were dated ahead"}
	if err := c.newJudge(Observed{Alerts: []Alert{named}}).judgeAlerts(); err != nil {
		t.Error(err)
	}
}
