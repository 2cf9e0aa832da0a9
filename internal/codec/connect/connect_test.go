package connect

import (
	"math/big"
	"testing"
	"time"
)

func TestDecimalsHaveTheBytesOfJava(t *testing.T) {
	for _, c := range []struct {
		bytes, text string
		scale       int
	}{
		{"\x30\x39", "123.45", 2}, {"\xcf\xc7", "-123.45", 2}, {"\x00", "0.0", 1}, {"\x00\x80", "128", 0},
		{"\x80", "-128", 0}, {"\xff\x7f", "-129", 0}, {"\xff", "-0.001", 3}, {"\x05", "500", -2},
	} {
		if got, err := Text([]byte(c.bytes), c.scale); err != nil || got != c.text {
			t.Errorf("%x: %s, %v, want %s", c.bytes, got, err, c.text)
		}
		r, _ := ParseRat(c.text)
		if got, err := Unscaled(r, c.scale); err != nil || string(got) != c.bytes {
			t.Errorf("%s: %x, %v, want %x", c.text, got, err, c.bytes)
		}
	}
	if b, err := Unscaled(big.NewRat(1, 8), 2); err == nil {
		t.Errorf("0.125 was rounded to %x", b)
	}
	for _, text := range []string{"", "NAN", "1/2", "0x10", "1_0", "1e16384", "1e-99999999999999999999", "1,5"} {
		if _, err := ParseRat(text); err == nil {
			t.Errorf("%q is a decimal", text)
		}
	}
}

func TestTimes(t *testing.T) {
	if got := (Time{Timestamp, time.Microsecond}).Instant(-1); !got.Equal(time.UnixMicro(-1)) {
		t.Errorf("before 1970: %v", got)
	}
	if got := (Time{Date, Day}).Instant(2932896); got.Format(time.DateOnly) != "9999-12-31" {
		t.Errorf("the last date: %v", got)
	}
	for kind, texts := range map[Kind]map[string]time.Duration{
		TimeOfDay: {"00:30:00+01:00": 23*time.Hour + 30*time.Minute, "24:00:00Z": Day, "25:00:00Z": 0},
		Interval:  {"P1Y-12M1DT0H0M-0.5S": Day - time.Second/2, "P1M": 43830 * time.Minute, "P300Y": 0, "PT": 0},
	} {
		for text, want := range texts {
			if got, err := (Time{Kind: kind}).ParseDuration(text); got != want || (err != nil) != (want == 0) {
				t.Errorf("%s: %v, %v, want %v", text, got, err, want)
			}
		}
	}
}

// What is read must be written as something that is read as the same.
func FuzzTexts(f *testing.F) {
	for _, text := range []string{"-1.50e3", "P1Y2M3DT4H5M6.78S", "10:15:30.5+01:00", "2023-11-14Z"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, c := range []Time{{Kind: TimeOfDay}, {Kind: Interval}} {
			if d, err := c.ParseDuration(text); err == nil {
				written, _ := c.FormatDuration(d)
				if back, err := c.ParseDuration(written); err != nil || back != d {
					t.Errorf("%v became %s and %v, %v", d, written, back, err)
				}
			}
		}
		if r, err := ParseRat(text); err == nil {
			scale, _ := r.FloatPrec()
			b, _ := Unscaled(r, scale)
			if back, err := Rat(b, scale); scale <= MaxDigits && (err != nil || back.Cmp(r) != 0) {
				t.Errorf("%v became %v, %v", r, back, err)
			}
		}
	})
}
