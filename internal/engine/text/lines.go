package text

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
)

// MaxLine is the length of the longest line, in bytes.
const MaxLine = 16 << 20

// UTF8 removes a byte order mark. If it is that of UTF-16, which PowerShell writes, UTF8 converts
// the text. Other bytes pass unchanged.
func UTF8(r io.Reader) io.Reader { return transform.NewReader(r, unicode.BOMOverride(transform.Nop)) }

// Line is a line of a JSON Lines file, without space at its ends.
type Line struct {
	Number int    // from 1; empty lines count
	Text   []byte // valid until the next line
}

// Lines returns the lines that are not empty, each as soon as it has ended. An error is the last
// element.
func Lines(r io.Reader) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		s := bufio.NewScanner(UTF8(r))
		s.Buffer(make([]byte, 64<<10), MaxLine+len("\r\n"))
		s.Split(splitLines())
		l := Line{Number: 1}
		for ; s.Scan(); l.Number++ {
			// Files that were concatenated have byte order marks in the middle.
			l.Text = bytes.TrimSpace(bytes.TrimPrefix(s.Bytes(), []byte(lenient.ByteOrderMark)))
			if len(l.Text) > 0 && !yield(l, nil) {
				return
			}
		}
		if l.Text = nil; s.Err() != nil {
			yield(l, l.Wrap(s.Err()))
		}
	}
}

// splitLines ends lines at LF, CRLF or CR. It looks at each byte once, however it arrives.
func splitLines() bufio.SplitFunc {
	searched, isAfterCR := 0, false
	return func(data []byte, isEnd bool) (int, []byte, error) {
		from := 0
		if isAfterCR && len(data) > 0 && data[0] == '\n' {
			from = 1
		}
		end := max(from, searched)
		for end < len(data) && data[end] != '\n' && data[end] != '\r' {
			end++
		}
		switch searched = 0; {
		case end-from > MaxLine:
			return 0, nil, fmt.Errorf("it is longer than %d MiB: put each record on a line of its own", MaxLine>>20)
		case end < len(data):
			isAfterCR = data[end] == '\r'
			return end + 1, data[from:end], nil
		case isEnd && end > from:
			return end, data[from:], nil
		}
		searched = end
		return 0, nil, nil
	}
}

// Wrap adds the number of the line to an error, unless that is nil.
func (l Line) Wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("line %d: %w", l.Number, err)
}

var lineOptions = json.JoinOptions(json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true),
	json.WithUnmarshalers(json.UnmarshalFunc(func(src []byte, t *time.Time) (err error) {
		if string(src) != "null" {
			*t, err = ParseTime(Plain(src))
		}
		return err
	})))

// Unmarshal reads the line's object into v. Names may have any letter case, and unknown ones are an
// error that wraps json.ErrUnknownName. Times are read by ParseTime.
func (l Line) Unmarshal(v any) error {
	const remedy = "write one JSON object on each line"
	switch {
	case !utf8.Valid(l.Text) || bytes.IndexByte(l.Text, 0) >= 0:
		return l.Wrap(errors.New("it is not UTF-8: save the file as UTF-8, without compression"))
	case bytes.HasPrefix(l.Text, []byte("[")):
		return l.Wrap(errors.New("it begins an array: " + remedy + ", as jq -c '.[]' does"))
	case !bytes.HasPrefix(l.Text, []byte("{")):
		return l.Wrap(fmt.Errorf("%.40q is no JSON object: %s", l.Text, remedy))
	}
	err := json.Unmarshal(l.Text, v, lineOptions)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it ends before its object does: " + remedy + ", as jq -c . does")
	} else if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		err = fmt.Errorf("invalid JSON at byte %d: %w", e.ByteOffset+1, e.Err)
	} else if e, ok := errors.AsType[*json.SemanticError](err); ok && e.Err != nil {
		err = fmt.Errorf("%.60q: %w", e.JSONPointer.LastToken(), e.Err)
	}
	return l.Wrap(err)
}
