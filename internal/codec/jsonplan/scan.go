package jsonplan

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"math/bits"
	"slices"
	"unicode/utf8"
	"unsafe"
)

// decoder reads one text. Its methods take an offset, and return the offset after what they have
// read, or declined.
type decoder struct {
	src   []byte
	mode  *Mode
	depth int
	// isWary declines where matching names in any case could give another result.
	isWary bool

	// skipped has hashes of the names that were skipped in the open objects, to find duplicates.
	skipped [96]uint32
	count   int
}

const declined = -1

// view returns bytes as a string, for as long as they do not change.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// plainUntil returns the offset of the first quote, backslash, control character or byte beyond
// ASCII from i on, or the length.
func plainUntil(b []byte, i int) int {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(b); i += 8 {
		// The first subtraction marks control characters and quotes with the high bit, the second marks
		// backslashes, and one of them marks each byte beyond ASCII. Borrows only spoil later bytes.
		w := binary.LittleEndian.Uint64(b[i : i+8])
		if m := (((w ^ ones*2) - ones*0x21) | ((w ^ ones*'\\') - ones)) & highs; m != 0 {
			return i + bits.TrailingZeros64(m)/8
		}
	}
	for i < len(b) && isPlain[b[i]] {
		i++
	}
	return i
}

var isPlain = func() (is [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		is[c] = c != '"' && c != '\\'
	}
	return is
}()

// peek returns 0 at the end, and for declined.
func (d *decoder) peek(i int) byte {
	if uint(i) < uint(len(d.src)) {
		return d.src[i]
	}
	return 0
}

func (d *decoder) space(i int) int {
	for uint(i) < uint(len(d.src)) {
		if c := d.src[i]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			break
		}
		i++
	}
	return i
}

func (d *decoder) word(i int, w string) int {
	if len(d.src)-i >= len(w) && string(d.src[i:i+len(w)]) == w {
		return i + len(w)
	}
	return declined
}

// text reads a string. The result is a part of src, unless it had escapes.
func (d *decoder) text(i int) (s []byte, isCopy bool, end int) {
	if d.peek(i) != '"' {
		return nil, false, declined
	}
	if end = plainUntil(d.src, i+1); d.peek(end) == '"' {
		return d.src[i+1 : end], false, end + 1
	}
	for c := d.peek(end); c != '"'; c = d.peek(end) {
		if c < ' ' {
			return nil, false, declined
		}
		if end++; c == '\\' {
			isCopy, end = true, end+1
		}
	}
	if s = d.src[i+1 : end]; !isCopy && utf8.Valid(s) {
		return s, false, end + 1
	}
	s, err := jsontext.AppendUnquote(make([]byte, 0, len(s)), d.src[i:end+1])
	if err != nil {
		return nil, false, declined
	}
	return s, true, end + 1
}

// digits reads at least one digit.
func (d *decoder) digits(i int) int {
	if d.peek(i)-'0' > 9 {
		return declined
	}
	for d.peek(i)-'0' <= 9 {
		i++
	}
	return i
}

func (d *decoder) number(i int) int {
	if d.peek(i) == '-' {
		i++
	}
	if d.peek(i) == '0' {
		i++
	} else {
		i = d.digits(i)
	}
	if d.peek(i) == '.' {
		i = d.digits(i + 1)
	}
	if d.peek(i)|0x20 == 'e' {
		if i++; d.peek(i) == '+' || d.peek(i) == '-' {
			i++
		}
		i = d.digits(i)
	}
	return i
}

// open reads a left bracket, and the right one too if nothing is between them.
func (d *decoder) open(i int, left, right byte) (end int, hasMore bool) {
	if d.peek(i) != left {
		return declined, false
	}
	if i = d.space(i + 1); d.peek(i) == right {
		return i + 1, false
	}
	return i, true
}

// next reads what follows an element: a comma or the right bracket. i may be declined.
func (d *decoder) next(i int, right byte) (end int, hasMore bool) {
	switch i = d.space(i); d.peek(i) {
	case ',':
		return d.space(i + 1), true
	case right:
		return i + 1, false
	}
	return declined, false
}

// colon reads what follows a name. i may be declined.
func (d *decoder) colon(i int) int {
	if i = d.space(i); d.peek(i) != ':' {
		return declined
	}
	return i + 1
}

// skip checks a value as json/v2 does, and drops it.
func (d *decoder) skip(i int) int {
	switch i = d.space(i); d.peek(i) {
	case '"':
		_, _, i = d.text(i)
		return i
	case 'n':
		return d.word(i, "null")
	case 't':
		return d.word(i, "true")
	case 'f':
		return d.word(i, "false")
	case '[', '{':
	default:
		return d.number(i)
	}
	if d.depth++; d.depth > maxDepth {
		return declined
	}
	var hasMore bool
	if d.peek(i) == '[' {
		for i, hasMore = d.open(i, '[', ']'); hasMore; {
			i, hasMore = d.next(d.skip(i), ']')
		}
	} else {
		first := d.count
		for i, hasMore = d.open(i, '{', '}'); hasMore; {
			name, _, end := d.text(i)
			i, hasMore = d.next(d.skipMember(hashOf(name), first, d.colon(end)), '}')
		}
		d.count = first
	}
	d.depth--
	return i
}

// skipMember skips the value of the name with a hash. The hashes of its object begin at first.
func (d *decoder) skipMember(hash uint32, first, i int) int {
	if d.count == len(d.skipped) || slices.Contains(d.skipped[first:d.count], hash) {
		return declined
	}
	d.skipped[d.count] = hash
	d.count++
	return d.skip(i)
}
