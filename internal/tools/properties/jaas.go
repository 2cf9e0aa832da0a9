package properties

import (
	"errors"
	"regexp"
	"strings"
)

var (
	jaasModule = regexp.MustCompile(`^\s*([\w.$]+)\s+(?i:required|requisite|sufficient|optional)`)
	jaasOption = regexp.MustCompile(`^\s*([\w.-]+)\s*=\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[\w.$@:/+*-]+)`)
)

// JAAS returns the login module of a sasl.jaas.config, and its options.
func JAAS(text string) (module string, options []Property, err error) {
	malformed := errors.New(`must have the form: LoginModule required name="value" name="value"; ` +
		`check the quotes, and end each line but the last with a backslash`)
	m := jaasModule.FindStringSubmatch(text)
	if m == nil {
		return "", nil, malformed
	}
	module = m[1]
	for {
		text = text[len(m[0]):]
		if m = jaasOption.FindStringSubmatch(text); m == nil {
			break
		}
		value := m[2]
		if value[0] == '"' || value[0] == '\'' {
			if value, err = Unescape(value[1 : len(value)-1]); err != nil {
				return "", nil, errors.New(`has a backslash that is no escape; ` +
					`write \\ for a backslash in quotes, and in a file \\\\`)
			}
		}
		options = append(options, Property{Name: m[1], Value: value, Assigned: true})
	}
	if rest := strings.TrimSpace(text); rest != ";" && rest != "" {
		return "", nil, malformed
	}
	return module, options, nil
}
