// Package output prints the results of verbs: tables for people, JSON and CSV for programs. Users'
// text can neither control a terminal nor become a formula.
package output

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/kolkstreams/kolk/internal/tools/shell"
)

// Format is the value of the flag --output.
type Format string

// The formats.
const (
	Text Format = "table"
	JSON Format = "json"
	CSV  Format = "csv"
)

// String implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *Format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *Format) Set(s string) error {
	if *f = Format(strings.ToLower(s)); *f != Text && *f != JSON && *f != CSV {
		return errors.New("give table, json or csv")
	}
	return nil
}

// Printer prints for one goroutine. Err returns the first error of all its methods.
type Printer struct {
	Format         Format
	Stdout, Stderr io.Writer
	// Reword changes the formats of Say and Note, but not their arguments. It may be nil.
	Reword func(format string) string

	err error
}

// Err returns why standard output is incomplete, if it is.
func (p *Printer) Err() error {
	if p.err != nil {
		return fmt.Errorf("write the output: %w", p.err)
	}
	return nil
}

// Raw prints text as it is.
func (p *Printer) Raw(text string) {
	if p.err == nil {
		_, p.err = io.WriteString(p.Stdout, text)
	}
}

// Result prints v if the format is JSON. Otherwise it calls show, which prints tables and
// sentences.
func (p *Printer) Result(v any, show func()) error {
	if p.Format == JSON {
		p.encode(v, "  ")
	} else {
		show()
	}
	return p.Err()
}

// JSONLine prints v as one line of JSON.
func (p *Printer) JSONLine(v any) error {
	p.encode(v, "")
	return p.Err()
}

func (p *Printer) encode(v any, indent string) {
	var raw bytes.Buffer
	enc := json.NewEncoder(&raw)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	p.err = cmp.Or(p.err, enc.Encode(v))
	var safe strings.Builder
	for _, r := range raw.String() {
		if r > '~' && shell.Acts(r) { // JSON allows these in strings
			fmt.Fprintf(&safe, `\u%04x`, r)
		} else {
			safe.WriteRune(r)
		}
	}
	p.Raw(safe.String())
}

// Say prints a sentence of the result. With JSON and CSV it goes to standard error.
func (p *Printer) Say(format string, args ...any) {
	if p.Format == Text {
		p.Raw(p.sentence(format, args...) + "\n")
	} else {
		p.Note(format, args...)
	}
}

// Note prints a sentence to standard error.
func (p *Printer) Note(format string, args ...any) {
	fmt.Fprintln(p.Stderr, p.sentence(format, args...))
}

func (p *Printer) sentence(format string, args ...any) string {
	if p.Reword != nil {
		return shell.Lines(fmt.Sprintf(p.Reword(format), args...))
	}
	return shell.Lines(fmt.Sprintf(format, args...))
}

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
