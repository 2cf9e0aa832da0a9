package sheet

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Format says how cells are written. Zero fields are not known.
type Format struct {
	Decimal string // "." or ","
	Dates   string // "dmy" or "mdy"
	Zone    *time.Location
	// AssumedUTC is set once a time without a zone was read while Zone is nil.
	AssumedUTC bool

	hasCommas bool // between cells
}

var nulls = []string{"", `\n`, "null", "(null)", "nan", "na", "n/a", "#n/a", "<na>", "nat", "none"}

// IsNull reports whether a cell is one of the ways to write NULL.
func (c Cell) IsNull() bool { return slices.Contains(nulls, strings.ToLower(c.Text)) }

var (
	ornaments = strings.NewReplacer(" ", "", "\u00a0", "", "\u202f", "", "\u2009", "", "'", "", "’", "", "_", "",
		"$", "", "€", "", "£", "", "¥", "", "−", "-")
	withPoint = regexp.MustCompile(`^([-+]?)(\d*|[1-9]\d{0,2}(?:,\d{2,3})*,\d{3})(?:\.(\d*))?([eE][-+]?\d{1,3})?$`)
	swapMarks = strings.NewReplacer(".", ",", ",", ".")
	shortened = regexp.MustCompile(`^-?\d([.,]\d{1,5})?E\+[1-9]\d$`)
)

// readings returns a cell as a JSON number with either decimal mark; empty where it is none.
func (c Cell) readings() (point, comma string) {
	s := ornaments.Replace(c.Text)
	if strings.HasPrefix(s, "(") && strings.HasSuffix(s, ")") || strings.HasSuffix(s, "-") {
		s = "-" + strings.TrimPrefix(s[:len(s)-1], "(")
	}
	read := func(s string) string {
		m := withPoint.FindStringSubmatch(s)
		if m == nil || m[2]+m[3] == "" {
			return ""
		}
		whole := cmp.Or(strings.TrimLeft(strings.ReplaceAll(m[2], ",", ""), "0"), "0")
		return strings.TrimPrefix(m[1], "+") + strings.TrimSuffix(whole+"."+strings.TrimRight(m[3], "0"), ".") + m[4]
	}
	if c.Kind == '0' {
		return read(s), read(s)
	}
	return read(s), read(swapMarks.Replace(s))
}

// IsNumber reports whether a cell is a number in some format.
func (c Cell) IsNumber() bool {
	point, comma := c.readings()
	return point+comma != ""
}

// Learn completes the format from a number or a date that can be read in only one way.
func (f *Format) Learn(c Cell) {
	switch point, comma := c.readings(); {
	case point != "" && comma == "":
		f.Decimal = cmp.Or(f.Decimal, ".")
	case point == "" && comma != "":
		f.Decimal = cmp.Or(f.Decimal, ",")
	}
	if m := localDate.FindStringSubmatch(c.Text); m != nil {
		f.Dates = cmp.Or(f.Dates, orderOf(m))
	}
}

// Number returns a cell as a JSON number. A whole number has no fraction.
func (f *Format) Number(c Cell) (string, error) {
	if n, err := strconv.ParseInt(c.Text, 10, 64); err == nil {
		return strconv.FormatInt(n, 10), nil
	}
	switch point, comma := c.readings(); {
	case point+comma == "":
		if s := strings.ToLower(strings.TrimLeft(c.Text, "+-")); s == "inf" || s == "infinity" {
			return `"` + strings.Trim(c.Text[:1], "+iI") + `Infinity"`, nil
		}
		return "", fmt.Errorf("%.60q is no number", c.Text)
	case c.Kind == 0 && shortened.MatchString(c.Text):
		return "", fmt.Errorf("a spreadsheet has cut the digits of %s; format the column as a number", c.Text)
	case point == comma, f.Decimal != "," && comma == "", f.Decimal == "." && point != "",
		f.Decimal == "" && point != "" && (f.hasCommas || c.Kind != 0) && !strings.Contains(c.Text, ","):
		return point, nil
	case f.Decimal != "." && point == "", f.Decimal == "," && comma != "":
		return comma, nil
	case f.Decimal != "":
		return "", fmt.Errorf("%.60q does not have the decimal mark %q of the other numbers", c.Text, f.Decimal)
	default:
		return "", fmt.Errorf("%q is %s with a decimal point, and %s with a decimal comma; give --decimal . or --decimal ,",
			c.Text, point, comma)
	}
}

// Bool returns a cell as true or false.
func (c Cell) Bool() (bool, error) {
	switch strings.ToLower(c.Text) {
	case "true", "t", "yes", "y", "1", "1.0":
		return true, nil
	case "false", "f", "no", "n", "0", "0.0":
		return false, nil
	}
	return false, fmt.Errorf("%.60q is neither true nor false", c.Text)
}
