package child

import (
	"fmt"
	"os"
)

// logTail is how many bytes of a log an error shows.
const logTail = 4000

// CheckAlive returns nil while the process runs or is frozen. Afterwards its error has the command,
// the exit status, and the end of the standard error if that went to a file or a fmt.Stringer.
func (p *Process) CheckAlive() error {
	select {
	case <-p.done:
		log := p.log()
		return fmt.Errorf("%v has ended (%v):\n%s", p.cmd, p.cmd.ProcessState, log[max(0, len(log)-logTail):])
	default:
		return nil
	}
}

// log must not be called before the process has ended: a buffer is still being written then.
func (p *Process) log() string {
	switch stderr := p.cmd.Stderr.(type) {
	case fmt.Stringer:
		return stderr.String()
	case *os.File:
		// Reading a terminal or a pipe would block.
		info, err := os.Stat(stderr.Name())
		if err != nil || !info.Mode().IsRegular() {
			return ""
		}
		text, err := os.ReadFile(stderr.Name())
		if err != nil {
			return err.Error()
		}
		return string(text)
	}
	return ""
}
