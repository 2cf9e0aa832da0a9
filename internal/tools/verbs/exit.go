package verbs

import (
	"errors"
	"fmt"
)

// The exit codes beside 0. The help of the root command lists them.
const (
	Failed     = 1 // the command could not do its work
	Usage      = 2 // wrong arguments or settings
	Negative   = 3 // different, refused, not found, or in need of attention
	CannotTell = 4
)

type exitError struct {
	error
	code int
}

func (e exitError) Unwrap() error { return e.error }

// exit returns an error with an exit code.
func exit(code int, format string, args ...any) error {
	return exitError{fmt.Errorf(format, args...), code}
}

// ExitCode returns the exit code for the error of a command.
func ExitCode(err error) int {
	if e, ok := errors.AsType[exitError](err); ok {
		return e.code
	}
	if err != nil {
		return Failed
	}
	return 0
}
