package avro

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"

	"github.com/kolkstreams/kolk/internal/codec/connect"
)

// Properties of a type. Connect's converters write the first two.
const (
	connectName       = "connect.name"
	connectParameters = "connect.parameters"
	conversionKey     = "kolk.conversion"
)

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()
	ratType      = reflect.TypeFor[big.Rat]()
)

// avroTimes has Avro's own logical types for times.
var avroTimes = map[string]connect.Time{
	"date":             {Kind: connect.Date, Unit: connect.Day},
	"timestamp-millis": {Kind: connect.Timestamp, Unit: time.Millisecond},
	"timestamp-micros": {Kind: connect.Timestamp, Unit: time.Microsecond},
	"timestamp-nanos":  {Kind: connect.Timestamp, Unit: time.Nanosecond},
	"time-millis":      {Kind: connect.TimeOfDay, Unit: time.Millisecond},
	"time-micros":      {Kind: connect.TimeOfDay, Unit: time.Microsecond},
}

func avroTime(n *node) (t connect.Time, ok bool) {
	if n.Type == "int" || n.Type == "long" {
		t, ok = avroTimes[unit(n.LogicalType)]
	}
	return t, ok
}

// typeOf returns the type of a field. Schemas that are written by hand often have its logical type
// in the field, and the Avro library accepts that.
func typeOf(f *avro.SchemaField) *node {
	logical, _ := f.Props["logicalType"].(string)
	if all := notNull(&f.Type); logical != "" && len(all) > 0 && all[0].LogicalType == "" &&
		slices.Contains([]string{"int", "long", "bytes"}, all[0].Type) {
		precision, _ := f.Props["precision"].(int64)
		scale, _ := f.Props["scale"].(int64)
		all[0].LogicalType = logical
		all[0].Precision, all[0].Scale = cmp.Or(int(precision), all[0].Precision), cmp.Or(int(scale), all[0].Scale)
	}
	return &f.Type
}

// tagFor returns Avro's logical type that holds all digits of a time, or "" if there is none.
func tagFor(t connect.Time) string {
	for name, a := range avroTimes {
		if a.IsInstant() == t.IsInstant() && a.Unit == precisionOf(t) {
			return name
		}
	}
	return ""
}

func precisionOf(t connect.Time) time.Duration {
	if t.Kind == connect.Date {
		return connect.Day
	}
	return cmp.Or(t.Unit, time.Microsecond) // the texts of PostgreSQL and MySQL
}

// place is a value that is no union, with its three types.
type place struct {
	path            string
	goType          reflect.Type
	own, registered *node
}

func (p place) errorf(format string, args ...any) error {
	return fmt.Errorf("field %s: %w", cmp.Or(p.path, "(root)"), fmt.Errorf(format, args...))
}

// logical returns the type for both schemas if the value is a time or a decimal that needs one.
func (v *view) logical(p place) (both node, ok bool) {
	if _, isTagged := avroTime(p.own); isTagged || p.goType == timeType || p.goType == durationType {
		return v.time(p)
	}
	return v.decimal(p)
}

// refuse notes a field that would get wrong values.
func (v *view) refuse(err error) (both node, ok bool) {
	v.misread, v.err = cmp.Or(v.misread, err), cmp.Or(v.err, err)
	return both, false
}

// converted returns a type whose bytes read makes of the registered ones. write is the inverse.
func (v *view) converted(p place, kind string, read, write conversion) (both node, ok bool) {
	convert, key := read, strconv.Itoa(len(v.conversions))
	if v.writes {
		convert = write
	}
	v.conversions[key] = func(w *walk) error {
		if err := convert(w); err != nil {
			return p.errorf("%w", err)
		}
		return nil
	}
	return node{Type: kind, Props: object{conversionKey: key}}, true
}

func (v *view) time(p place) (both node, ok bool) {
	o, r := p.own, p.registered
	name, _ := r.Props[connectName].(string)
	theirs, isConnect := connect.TimeOf(name)
	standard, isStandard := avroTime(r)
	if isStandard {
		theirs, name = standard, r.LogicalType
	}
	ours, isTagged := avroTime(o)
	isNumber := r.Type == "int" || r.Type == "long"
	switch {
	case theirs.Kind == 0 && isNumber && isTagged && strings.HasPrefix(name, "io.debezium.time."):
		return v.refuse(p.errorf("%s has no unit of time: read it as an integer", name))
	case theirs.Kind == 0: // only the tag tells the unit
		return *o, v.writes && p.goType == timeType && isTagged && o.Type == r.Type
	case isStandard && !isConnect && (v.writes || !isTagged),
		!isTagged && o.Type == "string" && p.goType == timeType && theirs.Kind == connect.Timestamp,
		!isTagged && o.Type == "long" && p.goType == durationType && v.at.Owned && !v.at.Key:
		return both, false // the Avro library reads what it writes
	case isNumber && ours.Unit == theirs.Unit && (!v.writes || o.Type == r.Type):
		return *o, v.writes && !isStandard && (p.goType == timeType || p.goType == durationType)
	}
	want, tag := durationType, tagFor(theirs)
	if theirs.IsInstant() {
		want = timeType
	}
	remedy := fmt.Sprintf("make it a %v with the tag %s", want, tag)
	if tag == "" {
		remedy = "make it an int64 without a unit in its tag"
	}
	wrong := p.errorf("the times have different units (%s in the Go type, %s in the schema): %s",
		cmp.Or(o.LogicalType, o.Type), name, remedy)
	if isNumber && (isTagged || p.goType == durationType && theirs.Unit != time.Nanosecond) {
		v.misread, v.misreadTime = cmp.Or(v.misread, wrong), v.misreadTime || p.goType == timeType
	}
	switch {
	case p.goType != want && isStandard && v.writes:
		return both, false // the Avro library converts a time.Time in a map
	case p.goType != want || !isConnect:
		return v.refuse(wrong)
	case v.writes || ours.Unit <= precisionOf(theirs):
	case v.at.Key: // different keys would become one in a store
		return v.refuse(wrong)
	default:
		v.at.Topic.Doubt("precision", p.errorf("it is read exactly from %s, but stores and repartition topics "+
			"cut it to %s", name, o.LogicalType).Error(), remedy+"; a store with the old unit needs a new store.Version")
	}
	switch c := (timeCodec{theirs, r.Type}); {
	case want == durationType && (theirs.Unit == 0 && r.Type == "string" ||
		theirs.Unit != 0 && (isNumber || r.Type == "double")):
		return v.converted(p, "long", c.readDuration, c.writeDuration)
	case theirs.Unit == 0 && r.Type == "string":
		return v.converted(p, "string", c.readInstant, c.writeInstant)
	case theirs.Unit != 0 && isNumber && (r.Type == "int") == (theirs.Kind == connect.Date):
		return node{Type: r.Type, LogicalType: tag}, true
	}
	return v.refuse(p.errorf("%s is not known with the type %s: read it as that type", name, r.Type))
}

// decimal lets decimals pass as text, which a string, a big.Rat and the decimals of libraries read.
func (v *view) decimal(p place) (both node, ok bool) {
	o, r := p.own, p.registered
	ours, weHave := decimalOf(o)
	theirs, theyHave := decimalOf(r)
	isRat := p.goType == ratType
	takesText := p.goType.Kind() == reflect.String && p.goType != reflect.TypeFor[json.Number]() ||
		reflect.PointerTo(p.goType).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	var wrong error
	switch {
	case o.LogicalType != "" && o.LogicalType == r.LogicalType && o.Type == r.Type:
		return both, false // Avro's rules hold
	case o.LogicalType != "" && weHave && r.Type == "string":
		wrong = p.errorf("the schema has a text, not a decimal: make it a string")
	case theyHave && r.Type == "bytes" && (o.Type == "string" && p.goType.Kind() != reflect.Slice ||
		o.LogicalType != "" && weHave && (ours.scale != theirs.scale || ours.kind != theirs.kind)):
		wrong = p.errorf("the schema has a decimal: make it a *big.Rat with the tag decimal(%d,%d)",
			max(cmp.Or(r.Precision, 38), theirs.scale), theirs.scale)
	case isRat && (theyHave || r.Type == "double"):
	case takesText && theyHave && (o.Type == "string" || o.Type == "record" || o.LogicalType != "" && weHave):
	default:
		return both, false
	}
	switch {
	case !takesText && v.writes && theyHave:
		return both, false // the Avro library converts numbers and texts
	case !takesText:
		return v.refuse(wrong)
	case o.Type == "record" && !isRat && goField(p.goType, "scale").Index != nil:
		return both, false // the Go type has the fields of the record
	case !theyHave:
		theirs.scale = ours.scale
	}
	v.misread = cmp.Or(v.misread, wrong)
	return v.converted(p, "string", theirs.read, theirs.write)
}

// decimalOf returns how a type holds a decimal. ok is false if it does not say that it is one.
func decimalOf(n *node) (c decimalCodec, ok bool) {
	c = decimalCodec{kind: n.Type, size: n.Size, scale: n.Scale}
	switch name := n.Props[connectName]; {
	case n.Type == "record":
		return c, (name == connect.VariableScaleDecimal || fullName(n) == connect.VariableScaleDecimal) &&
			len(n.Fields) == 2 && n.Fields[0].Type.Type == "int" && n.Fields[1].Type.Type == "bytes"
	case n.Type != "bytes" && n.Type != "fixed":
	case n.LogicalType == "decimal":
		c.limit, _ = connect.Rat([]byte{1}, n.Scale-n.Precision) // none if it is huge
		return c, true
	case n.LogicalType == "big-decimal" && n.Type == "bytes":
		c.kind = n.LogicalType
		return c, true
	case name == connect.Decimal:
		parameters, _ := n.Props[connectParameters].(object)
		scale, err := strconv.Atoi(fmt.Sprint(parameters["scale"]))
		c.scale = scale
		return c, err == nil
	}
	return c, false
}
