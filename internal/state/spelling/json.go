// Package spelling has the JSON in which people read and write the values of Go types. Commands,
// the HTTP API, Health and the web page all use it, so a key that one of them shows is understood
// by the others.
package spelling

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/window"
)

// Raw returns the JSON that stands for exactly these bytes, whatever their serde.
func Raw(b []byte) jsontext.Value {
	return append(base64.StdEncoding.AppendEncode([]byte(`{"$base64":"`), b), `"}`...)
}

// ParseRaw is the reverse of Raw. ok is false for other JSON.
func ParseRaw(src []byte) (raw []byte, ok bool, err error) {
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

// IsAvro reports whether the name of a serde is that of an Avro serde.
func IsAvro(serdeName string) bool { return ofAvro.MatchString(serdeName) }

// Options returns the options for the values of a serde, by its name.
func Options(serdeName string) json.Options {
	switch {
	case ofJSON.MatchString(serdeName):
		return jsonOptions
	case IsAvro(serdeName):
		return avroOptions
	}
	return allOptions
}

// Unmarshal reads a value of a type. It also takes numbers and times as other languages write them.
func Unmarshal(src []byte, t reflect.Type, opts json.Options) (any, error) {
	v := reflect.New(t)
	if err := json.Unmarshal(src, v.Interface(), opts); err != nil {
		v = reflect.New(t)
		if json.Unmarshal(lenient.Readable(shape.Of(t), src), v.Interface(), opts) != nil {
			return nil, err
		}
	}
	return v.Elem().Interface(), nil
}

// MarshalNonFinite writes "NaN", "Infinity" or "-Infinity", and leaves other numbers to the caller.
func MarshalNonFinite[F float32 | float64](enc *jsontext.Encoder, number F) error {
	if f := float64(number); math.IsNaN(f) || math.IsInf(f, 0) {
		return enc.WriteToken(jsontext.Float(f))
	}
	return errors.ErrUnsupported
}

// dialect adds what encoding/json lacks: NaN, windows, and hidden fields.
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
	v := reflect.ValueOf(p).Elem()
	if v.CanFloat() {
		return MarshalNonFinite(enc, v.Float())
	}
	if m := d.mirror(v); m != nil {
		return json.MarshalEncode(enc, m)
	}
	return errors.ErrUnsupported
}

func (d *dialect) unmarshal(dec *jsontext.Decoder, p any) error {
	v := reflect.ValueOf(p).Elem()
	untyped, isUntyped := p.(*any)
	isQuotedFloat := v.CanFloat() && dec.PeekKind() == '"' && !hasOwnJSON(v.Type())
	if !isQuotedFloat && !(isUntyped && dec.PeekKind() == '0') {
		if m := d.mirror(v); m != nil {
			return json.UnmarshalDecode(dec, m)
		}
		return errors.ErrUnsupported
	}
	src, err := dec.ReadValue()
	switch {
	case err != nil:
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
