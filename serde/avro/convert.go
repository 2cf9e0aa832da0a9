package avro

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/connect"
)

// conversion takes one value from w.src, and appends it to w.dst in another type.
type conversion func(w *walk) error

// walks keeps the buffers of conversions.
var walks = sync.Pool{New: func() any { return new(walk) }}

func (w *walk) release() {
	w.src, w.uncopied = nil, nil
	walks.Put(w)
}

// convert checks a value, and returns it with the conversions of m. The result belongs to w.
func (w *walk) convert(m *measure, src []byte) ([]byte, error) {
	*w = walk{
		src: src, uncopied: src, dst: w.dst[:0],
		items: len(src) + emptyItems, empties: emptiesPerByte*len(src) + emptyValues,
		digits: digitsPerByte*len(src) + extraDigits,
	}
	if err := w.pass(m); err != nil || len(w.dst) == 0 {
		return src, err
	}
	w.dst = append(w.dst, w.uncopied...)
	return w.dst, nil
}

// replace copies the bytes up to here, and converts the next value.
func (w *walk) replace(c conversion) error {
	w.dst = append(w.dst, w.uncopied[:len(w.uncopied)-len(w.src)]...)
	err := c(w)
	w.uncopied = w.src
	return err
}

func (w *walk) take(n int64) ([]byte, error) {
	b := w.src
	err := w.skip(n)
	return b[:len(b)-len(w.src)], err
}

func (w *walk) bytes() ([]byte, error) {
	n, err := w.long()
	if err != nil {
		return nil, err
	}
	return w.take(n)
}

func (w *walk) double() (float64, error) {
	b, err := w.take(8)
	if err != nil {
		return 0, err
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(b)), nil
}

func appendSized[S string | []byte](dst []byte, s S) []byte {
	return append(binary.AppendVarint(dst, int64(len(s))), s...)
}

// timeCodec converts a time of Connect to and from RFC 3339 text or nanoseconds.
type timeCodec struct {
	connect.Time
	kind string // in the registered schema
}

func (c timeCodec) readInstant(w *walk) error {
	text, short := w.bytes()
	at, err := c.ParseInstant(string(text))
	w.dst = appendSized(w.dst, at.UTC().AppendFormat(make([]byte, 0, 40), time.RFC3339Nano))
	return cmp.Or(short, err)
}

func (c timeCodec) writeInstant(w *walk) error {
	text, short := w.bytes()
	at, err := c.ParseInstant(string(text))
	w.dst = appendSized(w.dst, c.FormatInstant(at))
	return cmp.Or(short, err)
}

func (c timeCodec) readDuration(w *walk) error {
	d, err := c.duration(w)
	w.dst = binary.AppendVarint(w.dst, int64(d))
	return err
}

func (c timeCodec) duration(w *walk) (time.Duration, error) {
	switch c.kind {
	case "string":
		text, short := w.bytes()
		d, err := c.ParseDuration(string(text))
		return d, cmp.Or(short, err)
	case "double":
		f, err := w.double()
		if err != nil || math.IsNaN(f) || math.Abs(f) >= math.MaxInt64 {
			return 0, cmp.Or(err, fmt.Errorf("%v does not fit a time.Duration: read the field as a float64", f))
		}
		return c.Duration(int64(math.Round(f)))
	}
	n, short := w.long()
	d, err := c.Duration(n)
	return d, cmp.Or(short, err)
}

func (c timeCodec) writeDuration(w *walk) error {
	n, err := w.long()
	switch d := time.Duration(n); {
	case err != nil:
	case c.kind == "string":
		var text string
		text, err = c.FormatDuration(d)
		w.dst = appendSized(w.dst, text)
	case c.kind == "double":
		w.dst = binary.LittleEndian.AppendUint64(w.dst, math.Float64bits(float64(d/c.Unit)))
	case c.kind == "int" && (d/c.Unit).Abs() > math.MaxInt32:
		err = fmt.Errorf("%v is too long for the int of the schema", d)
	default:
		w.dst = binary.AppendVarint(w.dst, int64(d/c.Unit))
	}
	return err
}

// decimalCodec converts a decimal to and from text.
type decimalCodec struct {
	kind  string   // in the registered schema; a record is a VariableScaleDecimal
	size  int      // of a fixed value
	scale int      // the least one, if each value has its own
	limit *big.Rat // the first number with too many digits, or nil
}

func (c decimalCodec) read(w *walk) error {
	text, err := c.text(w)
	if w.digits -= len(text); w.digits < 0 {
		return fmt.Errorf("the decimals have more digits than the limit of %d, and %d for each byte",
			extraDigits, digitsPerByte)
	}
	w.dst = appendSized(w.dst, text)
	return err
}

func (c decimalCodec) text(w *walk) (string, error) {
	var b []byte
	var errs [3]error
	scale := int64(c.scale)
	switch c.kind {
	case "string":
		b, short := w.bytes()
		r, err := parseRat(string(b))
		if err == nil {
			w.digits -= (r.Num().BitLen() + r.Denom().BitLen()) / 3 // an exponent is short
		}
		return string(b), cmp.Or(short, err)
	case "double":
		f, err := w.double()
		if math.IsNaN(f) || math.IsInf(f, 0) {
			err = fmt.Errorf("%v is no decimal number: read the field as a float64", f)
		}
		return strconv.FormatFloat(f, 'f', -1, 64), err
	case "fixed":
		b, errs[0] = w.take(int64(c.size))
	case "record":
		scale, errs[0] = w.long()
		b, errs[1] = w.bytes()
	case "big-decimal":
		var inner walk
		inner.src, errs[0] = w.bytes()
		b, errs[1] = inner.bytes()
		scale, errs[2] = inner.long()
	default:
		b, errs[0] = w.bytes()
	}
	if err := cmp.Or(errs[:]...); err != nil {
		return "", err
	}
	return connect.Text(b, int(min(max(scale, math.MinInt32), math.MaxInt32)))
}

func (c decimalCodec) write(w *walk) error {
	text, short := w.bytes()
	r, err := parseRat(string(text))
	if err = cmp.Or(short, err); err != nil {
		return err
	}
	if c.kind == "double" {
		f, _ := r.Float64()
		w.dst = binary.LittleEndian.AppendUint64(w.dst, math.Float64bits(f))
		return nil
	}
	if c.kind != "bytes" && c.kind != "fixed" {
		digits, _ := r.FloatPrec()
		_, fraction, _ := bytes.Cut(text, []byte(".")) // "1.50" keeps its scale
		c.scale = max(c.scale, digits, len(fraction)-len(bytes.TrimLeft(fraction, "0123456789")))
	}
	b, err := connect.Unscaled(r, c.scale)
	switch {
	case err != nil:
		return err
	case c.limit != nil && new(big.Rat).Abs(r).Cmp(c.limit) >= 0 || c.kind == "fixed" && len(b) > c.size:
		return fmt.Errorf("%.50s has more digits than the precision of the schema allows", r.FloatString(c.scale))
	case c.kind == "string":
		w.dst = appendSized(w.dst, r.FloatString(c.scale))
	case c.kind == "fixed":
		sign := byte(int8(b[0]) >> 7)
		w.dst = append(append(w.dst, bytes.Repeat([]byte{sign}, c.size-len(b))...), b...)
	case c.kind == "record":
		w.dst = appendSized(binary.AppendVarint(w.dst, int64(c.scale)), b)
	case c.kind == "big-decimal":
		w.dst = appendSized(w.dst, binary.AppendVarint(appendSized(nil, b), int64(c.scale)))
	default:
		w.dst = appendSized(w.dst, b)
	}
	return nil
}

// parseRat reads a decimal, or a fraction as big.Rat writes it. 96d1b14 wrote those into topics.
func parseRat(text string) (*big.Rat, error) {
	if len(text) <= connect.MaxDigits && strings.Contains(text, "/") {
		if r, ok := new(big.Rat).SetString(text); ok && r.String() == text {
			return r, nil
		}
	}
	return connect.ParseRat(text)
}
