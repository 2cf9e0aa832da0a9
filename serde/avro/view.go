package avro

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/kolkstreams/kolk/internal/codec/fold"
	"github.com/kolkstreams/kolk/internal/codec/oneof"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// In a user's topic, a field without an exact match is found in any letter case. If its tag gives
// no name, "-" and "_" are ignored too, so CustomerID reads customer_id. There is a notice if such
// a match is ambiguous or has the wrong type, or if a record has no field in common with its Go
// type. If the type of such a match is wrong, only the fields with exact names are read.

// view is the schema of a Go type and a registered schema, both changed so that Avro's rules give
// the right values. Fields that differ in letter case get one name. Times and decimals get one
// type. If that type has other bytes than the registered one, a conversion rewrites them.
type view struct {
	own, registered *avro.Schema
	conversions     map[string]conversion // by the property conversionKey of a type
	changes         int
	dynamic         bool // a part of the Go type takes values of any type

	misread     error // the first field to which Avro's rules alone give a wrong value
	misreadTime bool  // such a field is a time.Time
	err         error

	at           usertopic.Binding
	writes       bool
	folds        bool             // names match in any letter case
	ours, theirs map[string]*node // named types
	records      map[meeting]*viewed
}

type node = avro.SchemaNode

// meeting is a Go type with its two records. Each of them can meet others elsewhere.
type meeting struct {
	goType          reflect.Type
	own, registered *node
}

type viewed struct {
	own, registered node
	changed         bool
}

var anyType = reflect.TypeFor[any]()

// keepsKeys reports whether keys must have the values and bytes of the legacy encoding, also wrong
// ones. Rows and partitions are found by them.
func keepsKeys(at usertopic.Binding) bool { return at.Key && at.Encoding == usertopic.Legacy }

// viewOf returns the view for reading or for writing.
func viewOf(at usertopic.Binding, t reflect.Type, own, registered *avro.Schema, writes bool) (*view, error) {
	folds := !at.Owned || at.Key // only joined keys have the schema of a producer
	v := newView(at, t, own, registered, writes, folds)
	if !writes && !keepsKeys(at) && v.misread != nil {
		// A field in another letter case may be unrelated. Older releases read such a schema.
		exact := newView(usertopic.Binding{Key: at.Key, Owned: at.Owned}, t, own, registered, false, false)
		if err := v.unreadable(); err != nil && exact.unreadable() == nil {
			at.Topic.Doubt("letter case", fmt.Sprintf("only fields with exact names are read, "+
				"because one in another letter case does not fit: %.300v", err), "change the field so that it fits")
			v = newView(at, t, own, registered, false, false)
		}
	}
	if !at.Key || at.Encoding == usertopic.Confluent {
		return v, v.err
	}
	read := newView(usertopic.Binding{Key: true}, t, own, registered, false, true)
	if read.misread == nil {
		return v, v.err
	}
	if _, err := resolve(own, registered); err != nil {
		return v, v.err
	}
	// From here on, the legacy encoding accepts the schema, and misreads it.
	switch isUnwritable := writes && read.misreadTime; {
	case isUnwritable && keepsKeys(at):
		return nil, read.misread
	case isUnwritable:
		return v, v.err
	case keepsKeys(at):
		at.Topic.Notice("misread", "a field of the keys is misread by registry.LegacyEncoding",
			read.misread.Error()+"; then remove that option, and empty the stores that have these keys, by store.Version")
		return &view{own: own, registered: registered}, nil
	case v.err != nil: // a corrected Go type would move the stored keys, and nothing would show that
		return nil, fmt.Errorf("%w (to keep keys that kolk 0.7.0 has stored, give the serde registry.LegacyEncoding)", v.err)
	}
	at.NoteKeyChange(usertopic.KeyChange{IsWritten: writes})
	return v, nil
}

func (v *view) unreadable() error {
	if v.err != nil {
		return v.err
	}
	_, err := resolve(v.own, v.registered)
	return err
}

func newView(at usertopic.Binding, t reflect.Type, own, registered *avro.Schema, writes, folds bool) *view {
	o, r := own.Root(), registered.Root()
	v := &view{
		own: own, registered: registered, at: at, writes: writes, folds: folds, ours: types(o), theirs: types(r),
		records: make(map[meeting]*viewed), conversions: make(map[string]conversion),
	}
	a, b := v.of("", t, o, r)
	if v.changes > 0 && v.err == nil {
		if v.own, v.err = a.Schema(anyName); v.err == nil {
			v.registered, v.err = b.Schema(anyName)
		}
	}
	return v
}

// of returns the two types at one place.
func (v *view) of(path string, t reflect.Type, o, r *node) (a, b node) {
	t = deref(t)
	a, b = *o, *r
	o, r = defined(v.ours, o), defined(v.theirs, r)
	element := anyType
	if k := t.Kind(); k == reflect.Slice || k == reflect.Array || k == reflect.Map {
		element = t.Elem()
	}
	v.dynamic = v.dynamic || t == anyType || t == reflect.TypeFor[object]()
	if o.Type == "union" || r.Type == "union" {
		return v.union(path, t, &a, &b)
	}
	if both, ok := v.logical(place{path, t, o, r}); ok {
		v.changes++
		return both, both
	}
	switch {
	case o.Type != r.Type:
	case o.Type == "array":
		x, y := v.of(path+"[]", element, o.Items, r.Items)
		a.Items, b.Items = &x, &y
	case o.Type == "map":
		x, y := v.of(path+"{}", element, o.Values, r.Values)
		a.Values, b.Values = &x, &y
	case o.Type == "record" && t.Kind() == reflect.Struct:
		return v.record(path, t, o, r)
	case o.Type == "record":
		v.record(path, anyType, o, r) // only to check: the values of a map follow the schema
	}
	return a, b
}

func (v *view) union(path string, t reflect.Type, o, r *node) (a, b node) {
	a, b = *o, *r
	a.Branches, b.Branches = slices.Clone(a.Branches), slices.Clone(b.Branches)
	ours, theirs := notNull(&a), notNull(&b)
	if len(ours) == 1 && len(theirs) == 1 {
		*ours[0], *theirs[0] = v.of(path, t, ours[0], theirs[0])
		if v.writes && t == ratType && r.Type != "union" {
			return *ours[0], b // a decimal is a pointer in Go, also if it is never nil
		}
		return a, b
	}
	// Nothing is converted among several types, because two of them could become the same.
	was := v.dynamic
	for _, x := range ours {
		for _, y := range theirs {
			if name := defined(v.ours, x).Name; name == defined(v.theirs, y).Name && (name != "" || len(ours) == 1) {
				v.of(path, anyType, x, y)
			}
		}
	}
	v.dynamic = was
	return a, b
}

func (v *view) record(path string, t reflect.Type, o, r *node) (a, b node) {
	if known := v.records[meeting{t, o, r}]; known != nil {
		if known.changed {
			v.changes++
		}
		return known.own, known.registered
	}
	name := fmt.Sprintf("%s__%d", shortName(r), len(v.records))
	a = node{Type: "record", Name: name, Namespace: o.Namespace, Fields: slices.Clone(o.Fields)}
	b = node{Type: "record", Name: name, Namespace: r.Namespace, Fields: slices.Clone(r.Fields)}
	known := &viewed{own: node{Type: fullName(&a)}, registered: node{Type: fullName(&b)}} // it may contain itself
	v.records[meeting{t, o, r}] = known
	first, common := v.changes, false
	for i := range a.Fields {
		x := &a.Fields[i]
		at := strings.TrimPrefix(path+"."+x.Name, ".")
		j := slices.IndexFunc(r.Fields, func(f avro.SchemaField) bool { return v.isFor(*x, f) })
		if j < 0 {
			if j = v.otherCase(at, t, *x, o, r); j < 0 {
				continue
			}
			if v.changes++; t == anyType {
				o.Fields[i].Aliases = append(x.Aliases, r.Fields[j].Name)
			}
			b.Fields[j].Name = x.Name
		}
		common = true
		y, before := &b.Fields[j], v.changes
		x.Type, y.Type = v.of(at, goField(t, x.Name).Type, typeOf(&o.Fields[i]), typeOf(&r.Fields[j]))
		y.Aliases = nil
		if x.Default, x.HasDefault = nil, false; v.changes > before {
			x.Props, y.Props = nil, nil // they may have the former logical type
			y.Default, y.HasDefault = nil, false
		}
	}
	if !common && !v.writes && len(o.Fields) > 0 && len(r.Fields) > 0 {
		v.at.Topic.Notice("names", fmt.Sprintf("no field of %s is read: it has %.300s, and the Go type has %.300s",
			fullName(r), fieldNames(r), fieldNames(o)), v.remedyForNames(path, t))
	}
	*known = viewed{a, b, v.changes > first}
	return a, b
}

// remedyForNames returns the next step for a Go type that has no field in common with its record.
func (v *view) remedyForNames(path string, t reflect.Type) string {
	const useTags = "put the names of the schema into the avro tags of the Go type"
	isTopicValue := path == "" && !v.at.Key && !v.at.Owned
	if _, err := oneof.FieldsOf(t); err == nil && isTopicValue {
		return "if each field is for one type of records, use avro.OneOf as the serde; otherwise " + useTags
	}
	return useTags
}

// isFor reports whether two fields belong together by Avro's rules.
func (v *view) isFor(own, registered avro.SchemaField) bool {
	return own.Name == registered.Name || !v.writes && slices.Contains(own.Aliases, registered.Name)
}

// otherCase returns the index of the field of r that only differs from x in its spelling, or -1.
func (v *view) otherCase(path string, t reflect.Type, x avro.SchemaField, o, r *node) int {
	if !v.folds {
		return -1
	}
	field := goField(t, x.Name)
	tag, _, _ := strings.Cut(field.Tag.Get("avro"), ",")
	var found []int
	for j, f := range r.Fields {
		switch {
		case !fold.Equal(f.Name, x.Name) ||
			slices.ContainsFunc(o.Fields, func(g avro.SchemaField) bool { return v.isFor(g, f) }):
		case strings.EqualFold(f.Name, x.Name):
			found = append(found, j)
		case strings.HasPrefix(f.Name, "_"): // MongoDB's _id is not the id
		case tag == "" && field.Index != nil:
			found = append(found, j)
		case !v.writes:
			v.at.Topic.Notice("names", fmt.Sprintf("field %s of %s is not read, because the Go type has the name %s",
				f.Name, fullName(r), path), "if they are the same, put the exact name into the avro tag of the field")
		}
	}
	if len(found) == 0 {
		return -1
	}
	twin := func(g avro.SchemaField) bool { return g.Name != x.Name && fold.Equal(g.Name, x.Name) }
	if len(found) > 1 || slices.ContainsFunc(o.Fields, twin) {
		v.at.Topic.Notice("names", fmt.Sprintf("field %s is not read, because its name is ambiguous: %s has %.300s",
			path, fullName(r), fieldNames(r)), "put the exact name into the avro tag of the field")
		return -1
	}
	v.misread = cmp.Or(v.misread, fmt.Errorf("field %s: put the name %s into its tag", path, r.Fields[found[0]].Name))
	return found[0]
}

func fieldNames(record *node) string {
	var names []string
	for _, f := range record.Fields {
		names = append(names, f.Name)
	}
	return strings.Join(names, ", ")
}

func shortName(n *node) string { return n.Name[strings.LastIndexByte(n.Name, '.')+1:] }

func notNull(n *node) []*node {
	return slices.DeleteFunc(branches(n), func(b *node) bool { return b.Type == "null" })
}

func deref(t reflect.Type) reflect.Type {
	for i := 0; i < deepest && t.Kind() == reflect.Pointer; i++ { // a type can point to itself
		t = t.Elem()
	}
	return t
}

// goField returns the field of a struct that has a name in Avro. If there is none, its type is any.
// As in the Avro library, a tag wins over a Go name, and then an outer field over an embedded one.
func goField(t reflect.Type, name string) reflect.StructField {
	found := reflect.StructField{Type: anyType}
	seen := make(map[reflect.Type]bool)
	for queue := []reflect.StructField{{Type: t}}; len(queue) > 0; queue = queue[1:] {
		outer := deref(queue[0].Type)
		if outer.Kind() != reflect.Struct || seen[outer] {
			continue
		}
		seen[outer] = true
		for f := range outer.Fields() {
			f.Index = slices.Concat(queue[0].Index, f.Index)
			switch tag, options, _ := strings.Cut(f.Tag.Get("avro"), ","); {
			case tag == "" && (f.Anonymous || options == "inline") && deref(f.Type).Kind() == reflect.Struct:
				queue = append(queue, f)
			case tag == name:
				return f
			case tag == "" && f.Name == name && f.IsExported() && found.Index == nil:
				found = f
			}
		}
	}
	return found
}
