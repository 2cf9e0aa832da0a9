package engine

// Catch turns a panic into an error, with its stack. Defer it around user code that runs outside
// the operators of a task.
func Catch(err *error) {
	p := recover()
	if p != nil {
		*err = panicError(p)
	}
}

// Try calls user code, and returns its panic as an error.
func Try(f func()) (err error) {
	defer Catch(&err)
	f()
	return nil
}
