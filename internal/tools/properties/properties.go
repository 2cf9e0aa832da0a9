// Package properties reads the syntax of a client.properties: its lines, and the JAAS
// configuration in one of them. Java and librdkafka differ in escapes, so Parse leaves those to the
// caller. Any part of a file may be a secret, so no error shows one.
package properties

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
)

// Property is a line of a file, with the lines that continue it.
type Property struct {
	Line        int
	Name, Value string
	Assigned    bool // "=" or ":" follows the name; Java also takes a space
	Flush       bool // continued by a line that is not indented
}

var (
	newline = regexp.MustCompile(`\r\n|\r|\n`)
	parts   = regexp.MustCompile(`^([^=:\s\pZ]*)[\s\pZ]*([=:]?)(.*)$`)
	escape  = regexp.MustCompile(`(\\u[[:xdigit:]]{4})+|\\.?`)
)

// Parse returns the properties of a file. Like Kafka's clients, it trims the values.
func Parse(file string) (all []Property) {
	// Files that were concatenated have byte order marks in the middle.
	lines := newline.Split(strings.ReplaceAll(file, "\ufeff", ""), -1)
	for i := 0; i < len(lines); i++ {
		p, line := Property{Line: i + 1}, strings.TrimSpace(lines[i])
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		var whole strings.Builder
		for (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 {
			whole.WriteString(line[:len(line)-1])
			if i++; i == len(lines) {
				lines = append(lines, "")
			}
			line = strings.TrimSpace(lines[i])
			p.Flush = p.Flush || strings.HasPrefix(lines[i], line)
		}
		m := parts.FindStringSubmatch(whole.String() + line)
		p.Name, p.Assigned, p.Value = m[1], m[2] != "", strings.TrimSpace(m[3])
		all = append(all, p)
	}
	return all
}

// Unescape resolves Java's escapes. Java drops the backslash of C:\certs, which nobody means, so
// that is an error.
func Unescape(value string) (text string, err error) {
	text = escape.ReplaceAllStringFunc(value, func(s string) string {
		if strings.HasPrefix(s, `\u`) && len(s) > 2 {
			var units []uint16
			for digits := range strings.SplitSeq(s[2:], `\u`) {
				n, _ := strconv.ParseUint(digits, 16, 16) // the pattern has checked them
				units = append(units, uint16(n))
			}
			return string(utf16.Decode(units))
		}
		if i := strings.IndexAny("tnrf", s[1:]); i >= 0 {
			return "\t\n\r\f"[i : i+1]
		}
		if !strings.ContainsAny(s[1:], " \t\\=:#!\"'$/@,;&") {
			err = errors.New(`has a backslash that is no escape of Java; write \\ for a backslash`)
		}
		return s[1:]
	})
	return text, err
}
