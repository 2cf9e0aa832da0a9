package kolk

// reworded returns a result of public whose suggested commands have passed reword. The cause of a
// RecordError is the user's text, and stays as it is.
func reworded(err error, reword func(string) string) error {
	switch e := err.(type) {
	case *RecordError:
		e.remedy = reword(e.remedy)
	case *TopicError:
		e.Remedy = reword(e.Remedy)
	default:
		text := reword(err.Error())
		if text != err.Error() {
			return &mergedError{text, []error{err}}
		}
	}
	return err
}
