package sheet

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	localDate = regexp.MustCompile(`^(\d\d?)([-./])(\d\d?)[-./](\d{4}|\d\d)\b`)
	clock     = regexp.MustCompile(`(?i)(?:,? +|T)(\d\d?):(\d\d)(:\d\d(?:[.,]\d+)?)?[ \x{202f}]?([AP]M)? ?` +
		`(Z|UTC|GMT|[-+]\d\d(?::?\d\d)?)?(?: UTC)?$`)
	dates = []string{"2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2 Jan 2006", "2-Jan-2006", "2-Jan-06",
		"2 January 2006", "Jan 2, 2006", "January 2, 2006", "Jan 2 2006", "Mon, 2 Jan 2006"}
)

// orderOf returns the order of day and month that a match of localDate must have, if any.
func orderOf(m []string) string {
	first, _ := strconv.Atoi(m[1])
	second, _ := strconv.Atoi(m[3])
	switch {
	case second > 12:
		return "mdy"
	case first > 12 || m[2] == ".":
		return "dmy"
	}
	return ""
}

// IsTime reports whether a cell is a date or a time in some format. A number is none.
func (c Cell) IsTime() bool {
	var f Format
	f.Learn(c)
	f.Dates = cmp.Or(f.Dates, "dmy")
	_, err := f.Time(c)
	return err == nil && !c.IsNumber()
}

// Time reads a date, a time, seconds or their fractions since 1970, or the day number of a
// spreadsheet.
func (f *Format) Time(c Cell) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, c.Text); err == nil {
		return t.UTC(), nil
	}
	date, rest, layout, hasZone := c.Text, "", "", false
	if m := clock.FindStringSubmatch(date); m != nil {
		date = date[:len(date)-len(m[0])]
		rest, layout = " "+m[1]+":"+m[2]+cmp.Or(m[3], ":00")+strings.ToUpper(m[4]), " 15:04:05"
		if m[4] != "" {
			layout = " 3:04:05PM"
		}
		if hasZone = m[5] != ""; hasZone {
			zone := cmp.Or(strings.Trim(strings.ToUpper(m[5]), "ZUTCGM"), "+00")
			rest, layout = rest+" "+(strings.ReplaceAll(zone, ":", "") + "00")[:5], layout+" -0700"
		}
	}
	layouts := dates
	if m := localDate.FindStringSubmatch(date); m != nil && m[0] == date {
		order, year := cmp.Or(f.Dates, orderOf(m)), "2006"[4-len(m[4]):]
		if order == "" && m[1] != m[3] {
			return time.Time{}, fmt.Errorf("%q may begin with the day or the month; give --dates dmy or --dates mdy", c.Text)
		}
		if date, layouts = m[1]+"/"+m[3]+"/"+m[4], []string{"2/1/" + year}; order == "mdy" {
			layouts[0] = "1/2/" + year
		}
	}
	for _, day := range layouts {
		if t, err := time.Parse(day+layout, date+rest); err == nil && hasZone {
			return t.UTC(), nil
		} else if err == nil {
			return f.inZone(t, c)
		}
	}
	return f.counted(c)
}

// inZone returns the moment at which the clocks of the zone show what t shows in UTC.
func (f *Format) inZone(t time.Time, c Cell) (time.Time, error) {
	if f.Zone == nil {
		f.AssumedUTC = true
		return t, nil
	}
	at := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), f.Zone)
	if at.Add(time.Hour).Hour() == at.Hour() || at.Add(-time.Hour).Hour() == at.Hour() {
		return t, fmt.Errorf("%q occurs twice in %s, when the clocks go back; write times with their offset", c.Text, f.Zone)
	}
	return at.UTC(), nil
}

func (f *Format) counted(c Cell) (time.Time, error) {
	s, _ := f.Number(c)
	n, _ := strconv.ParseFloat(s, 64)
	if 25_569 <= n && n < 80_000 { // days since 1900
		return f.inZone(time.Unix(int64(math.Round((n-25_569)*86_400)), 0).UTC(), c)
	}
	for _, perMilli := range []float64{1e-3, 1, 1e3, 1e6} {
		if ms := n / perMilli; 1e11 <= ms && ms < 1e13 { // 1973 to 2286
			return time.UnixMilli(int64(math.Round(ms))).UTC(), nil
		}
	}
	return time.Time{}, fmt.Errorf("%.60q is no time; write it as 2026-01-31 12:00:00+01", c.Text)
}
