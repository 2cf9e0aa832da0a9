package verbs

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/tools/shell"
)

// The layers below do not know the program, so their messages say "run `plan`". mention matches
// such a command, with the word before it. It also matches quoted strings, to skip users' text.
var mention = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|((?:\b(?:run|command|check|with|which)|;) )?` + "`((?:" +
	"run|status|reconcile|explain|state|dev|describe|topics|pause|resume|dualrun|plan|doctor|dlq|backfill|reset|" +
	"savepoint)(?: [^`]+)?)`")

// hint returns a message of kolk with the program before each command that it suggests.
func (e *Env) hint(text string) string {
	return e.rewrite(text, func(added string) string { return added })
}

// hintFormat is hint for a format of package fmt.
func (e *Env) hintFormat(format string) string {
	return e.rewrite(format, func(added string) string { return strings.ReplaceAll(added, "%", "%%") })
}

func (e *Env) rewrite(text string, escape func(string) string) string {
	if !e.NamesProgram || !strings.Contains(text, "`") {
		return text
	}
	return mention.ReplaceAllStringFunc(text, func(match string) string {
		parts := mention.FindStringSubmatch(match)
		leadIn, command := parts[1], parts[2]
		words := strings.Fields(command)
		// A single word may be no advice, as in "`reset` has not finished", or a column of MySQL.
		isAdvice := leadIn != "" || len(words) > 1
		switch {
		case !isAdvice, strings.HasPrefix(command, e.Program+" "):
			return match
		case e.isOwnStart(words):
			return leadIn + "`" + escape(e.ownStart(words[1:])) + "`"
		}
		return leadIn + "`" + escape(e.Command()) + command + "`"
	})
}

// serviceError marks an error of Service.Topology or Service.Setup.
type serviceError struct{ error }

func (e serviceError) Unwrap() error { return e.error }

// message returns the text of a command's error. Errors of the user's functions stay as they are.
func (e *Env) message(err error) string {
	_, isOfRecord := errors.AsType[*kolk.RecordError](err)
	_, isOfService := errors.AsType[serviceError](err)
	_, isPanic := errors.AsType[*current.PanicError](err)
	if isOfRecord || isOfService || isPanic {
		return err.Error()
	}
	return e.hint(err.Error())
}

// isOwnStart reports whether the program's own main takes the place of a command.
func (e *Env) isOwnStart(words []string) bool {
	return e.OwnMain != "" && len(words) > 0 && words[0] == "run" && !slices.Contains(words, "--until-end")
}

// ownStart returns the command line that starts the program with flags of run, each followed by its
// value. They become variables, because the program does not know kolk's flags.
func (e *Env) ownStart(flags []string) string {
	with := Env{}
	with.settings = make(map[string]string)
	maps.Copy(with.settings, e.settings)
	if len(e.properties) == 1 { // the variable names only one file
		with.settings["properties"] = e.properties[0]
	}
	for ; len(flags) > 1; flags = flags[2:] {
		name := strings.TrimPrefix(flags[0], "--")
		if name == "skip" {
			name = "skip-records"
		}
		_ = setting{&with, name}.Set(flags[1]) // it takes any text
	}
	var line []string
	for _, name := range slices.Sorted(maps.Keys(with.settings)) {
		variable := "KOLK_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		line = append(line, variable+"="+shell.Quote(with.settings[name]))
	}
	return strings.Join(append(line, e.OwnMain), " ")
}
