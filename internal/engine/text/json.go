package text

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/window"
)

// Raw returns the JSON that stands for exactly these bytes, whatever their serde.
func Raw(b []byte) jsontext.Value {
	return append(base64.StdEncoding.AppendEncode([]byte(`{"$base64":"`), b), `"}`...)
}

func parseRaw(src []byte) (raw []byte, ok bool, err error) {
	var members map[string]string
	if !bytes.Contains(src, []byte(`"$base64"`)) || json.Unmarshal(src, &members) != nil || len(members) != 1 {
		return nil, false, nil
	}
	encoded, ok := members["$base64"]
	raw, err = base64.StdEncoding.DecodeString(encoded)
	return raw, ok, err
}

// Plain returns a JSON string without its quotes and escapes, and other JSON as it is.
func Plain(v jsontext.Value) string {
	if v.Kind() == '"' {
		v, _ = jsontext.AppendUnquote(nil, v)
	}
	return string(v)
}

// lastTime is the end of the year 9999, in ms.
const lastTime = 253402300799999

// Time returns a time in ms as one that JSON can hold, in UTC.
func Time(ms int64) time.Time { return time.UnixMilli(min(ms, lastTime)).UTC() }

var timeShape = shape.Of(reflect.TypeFor[time.Time]())

// ParseTime reads a time of ISO 8601 with a zone, or ms since 1970.
func ParseTime(s string) (t time.Time, err error) {
	if ms, err := strconv.ParseInt(s, 10, 64); err == nil && 0 <= ms && ms <= lastTime {
		if ms >= 1e9 && ms < 1e10 {
			return t, fmt.Errorf("the time %d looks like seconds: write it in ms, or as 2026-01-31T12:00:00Z", ms)
		}
		return Time(ms), nil
	}
	if t, err = time.Parse(time.RFC3339, s); err != nil {
		quoted, _ := jsontext.AppendQuote(nil, s)
		if t.UnmarshalJSON(lenient.Readable(timeShape, quoted)) != nil {
			return t, fmt.Errorf("%.60q is no time with a zone: write it as 2026-01-31T12:00:00Z, or in ms since 1970", s)
		}
	}
	return t.UTC(), nil
}

// millis is a bound of a window.
type millis int64

func (m millis) MarshalJSON() ([]byte, error) { return time.UnixMilli(int64(m)).UTC().MarshalJSON() }

func (m *millis) UnmarshalJSON(src []byte) error {
	t, err := ParseTime(Plain(src))
	*m = millis(t.UnixMilli())
	return err
}

// These match the names of the serdes that store only exported fields.
var (
	ofJSON = regexp.MustCompile(`(^|\()(json|json schema|protobuf|plain-protobuf|debezium)($|[,)])`)
	ofAvro = regexp.MustCompile(`(^|\()avro[\w-]*($|[,)])`)
)

var (
	jsonOptions = (&dialect{stores: func(reflect.StructField) bool { return false }}).options()
	allOptions  = (&dialect{stores: func(reflect.StructField) bool { return true }}).options()
	avroOptions = (&dialect{stores: func(f reflect.StructField) bool {
		return f.IsExported() && f.Tag.Get("avro") != "-"
	}}).options()
)

func optionsFor(format string) json.Options {
	switch {
	case ofJSON.MatchString(format):
		return jsonOptions
	case ofAvro.MatchString(format):
		return avroOptions
	}
	return allOptions
}

// dialect adds what encoding/json lacks: Protobuf, NaN, windows, and hidden fields.
type dialect struct {
	// stores reports whether the serde may store a field that JSON hides. It is shown then.
	stores  func(reflect.StructField) bool
	mirrors sync.Map
}

func (d *dialect) options() json.Options {
	return json.JoinOptions(lenient.Defaults, json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true),
		json.WithMarshalers(json.MarshalToFunc(d.marshal)), json.WithUnmarshalers(json.UnmarshalFromFunc(d.unmarshal)))
}

// marshal gets a pointer to each value.
func (d *dialect) marshal(enc *jsontext.Encoder, p any) error {
	if m, ok := p.(proto.Message); ok {
		return marshalMessage(enc, m)
	}
	v := reflect.ValueOf(p).Elem()
	if v.CanFloat() {
		return marshalNonFinite(enc, v.Float())
	}
	if m := d.mirror(v); m != nil {
		return json.MarshalEncode(enc, m)
	}
	return errors.ErrUnsupported
}

func (d *dialect) unmarshal(dec *jsontext.Decoder, p any) error {
	v := reflect.ValueOf(p).Elem()
	message, isMessage := p.(proto.Message)
	untyped, isUntyped := p.(*any)
	isQuotedFloat := v.CanFloat() && dec.PeekKind() == '"' && !hasOwnJSON(v.Type())
	if !isMessage && !isQuotedFloat && !(isUntyped && dec.PeekKind() == '0') {
		if m := d.mirror(v); m != nil {
			return json.UnmarshalDecode(dec, m)
		}
		return errors.ErrUnsupported
	}
	src, err := dec.ReadValue()
	switch {
	case err != nil:
	case isMessage:
		err = protojson.Unmarshal(src, message)
	case isUntyped: // a float would round large integers
		if *untyped, err = strconv.ParseInt(string(src), 10, 64); err != nil {
			*untyped, err = strconv.ParseFloat(string(src), 64)
		}
	default:
		var f float64
		f, err = strconv.ParseFloat(Plain(src), v.Type().Bits())
		v.SetFloat(f)
	}
	return err
}

func hasOwnJSON(t reflect.Type) bool {
	return slices.ContainsFunc([]reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.MarshalerTo](),
		reflect.TypeFor[encoding.TextMarshaler]()}, reflect.PointerTo(t).Implements)
}

// mirror returns a pointer to v as a struct of the same layout whose fields are all exported. It
// returns nil if v needs none.
func (d *dialect) mirror(v reflect.Value) any {
	if v.Kind() != reflect.Struct {
		return nil
	}
	t, ok := d.mirrors.Load(v.Type())
	if !ok {
		t = d.mirrorType(v.Type())
		d.mirrors.Store(v.Type(), t)
	}
	if t == nil {
		return nil
	}
	return reflect.NewAt(t.(reflect.Type), v.Addr().UnsafePointer()).Interface()
}

func (d *dialect) mirrorType(t reflect.Type) reflect.Type {
	fields := slices.Collect(t.Fields())
	isHidden := func(f reflect.StructField) bool { return !f.IsExported() || f.Tag.Get("json") == "-" }
	isMissed := func(f reflect.StructField) bool { return isHidden(f) && d.stores(f) }
	if t.PkgPath() == reflect.TypeFor[window.Spec]().PkgPath() && strings.HasPrefix(t.Name(), "Key[") {
		fields[0].Name, fields[1].Type, fields[2].Type = "key", reflect.TypeFor[millis](), reflect.TypeFor[millis]()
		isHidden = func(reflect.StructField) bool { return false }
	} else if hasOwnJSON(t) || !slices.ContainsFunc(fields, isMissed) {
		return nil
	}
	for i, f := range fields {
		if isHidden(f) && !d.stores(f) && !f.Anonymous {
			f.Tag = `json:"-" avro:"-"` // so the mirror needs none itself
		} else if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name == "" || name == "-" {
			f.Tag = reflect.StructTag(fmt.Sprintf("json:%q", f.Name))
		}
		fields[i] = reflect.StructField{Name: "F" + strconv.Itoa(i), Type: f.Type, Tag: f.Tag}
	}
	return reflect.StructOf(fields)
}
