package everystate

import "github.com/twmb/franz-go/pkg/kgo"

// Input returns the records of a step, for a test that writes them without a Driver.
func Input(app string, step int) []*kgo.Record { return input(app, step) }
