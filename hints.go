package kolk

import (
	"errors"

	"github.com/kolkstreams/kolk/internal/engine/current"
)

// reworded returns a result of public whose suggested commands have passed reword. The cause of a
// RecordError and the value of a panic are the user's text, and stay as they are.
func reworded(err error, reword func(string) string) error {
	switch e := err.(type) {
	case *RecordError:
		e.remedy = reword(e.remedy)
	case *TopicError:
		e.Remedy = reword(e.Remedy)
	default:
		_, isPanic := errors.AsType[*current.PanicError](err)
		text := reword(err.Error())
		if !isPanic && text != err.Error() {
			return &mergedError{text, []error{err}}
		}
	}
	return err
}
