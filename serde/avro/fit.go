package avro

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/kolkstreams/kolk/serde/registry"
)

// resolve returns the schema that decodes values of writer as values of own.
func resolve(own, writer *avro.Schema) (*avro.Schema, error) {
	reader, _, err := rename(own, writer, false)
	if err != nil {
		return nil, err
	}
	s, err := avro.Resolve(writer, reader)
	return s, named(err)
}

// writable returns an error that names a field, unless the schema of the registry has the same
// fields as own.
func writable(own, with *avro.Schema) error {
	if own.String() == with.String() {
		return nil
	}
	target, more, err := rename(with, own, true)
	if len(more) > 0 {
		return fmt.Errorf("field %s is not in the registered schema", strings.Join(more, ", "))
	}
	if err != nil {
		return err
	}
	return named(avro.CheckCompatibility(own, target))
}

// named rewrites an incompatibility error so that it begins with the field.
func named(err error) error {
	c, ok := err.(*avro.CompatibilityError)
	if !ok {
		return err
	}
	reader, writer := c.ReaderType, c.WriterType
	if writer == "" {
		writer = "no field"
	}
	return fmt.Errorf("field %s: %s (%s is read, %s was written)", c.Path, c.Detail, reader, writer)
}

// rename returns the reader's schema with the writer's type names as aliases. Avro only decodes a
// record if the writer's type name is the reader's name or alias. But the name of a Go type usually
// differs from the name in the registry. fitValues lists what else may differ.
//
// If strict is true, the result has no defaults and no aliases of fields. Then the two schemas only
// fit if every field is in both. more lists the fields that only the writer has.
func rename(reader, writer *avro.Schema, strict bool) (s *avro.Schema, more []string, err error) {
	to, from := reader.Root(), writer.Root()
	p := pairing{to: types(to), from: types(from), seen: make(map[[2]string]bool), strict: strict}
	p.pair("", to, from)
	if !p.changed || p.err != nil {
		return reader, p.more, p.err
	}
	s, err = to.Schema(anyName)
	return s, p.more, err
}

// pairing walks through two schemas at the same time and pairs their types.
type pairing struct {
	to, from map[string]*avro.SchemaNode // named types
	seen     map[[2]string]bool
	strict   bool
	changed  bool
	more     []string
	err      error // times with different units
}

// pairBranches pairs the branches of two unions. Branches with names belong together if their names
// or aliases say so. Of those that are left, two belong together if they are the only ones of their
// type.
func (p *pairing) pairBranches(path string, to, from []*avro.SchemaNode) {
	var rest []*avro.SchemaNode
	for _, t := range to {
		i := slices.IndexFunc(from, func(f *avro.SchemaNode) bool {
			t, f := defined(p.to, t), defined(p.from, f)
			return f.Type == t.Type &&
				(!isNamed(t) || f.Name == t.Name || slices.Contains(t.Aliases, fullName(f)) || slices.Contains(t.Aliases, f.Name))
		})
		if i < 0 {
			rest = append(rest, t)
			continue
		}
		p.pair(path, t, from[i])
		from = slices.Delete(from, i, i+1)
	}
	only := func(all []*avro.SchemaNode, types map[string]*avro.SchemaNode, kind string) (found *avro.SchemaNode) {
		for _, n := range all {
			if k := defined(types, n).Type; k != kind && !(isText(k) && isText(kind)) {
				continue
			}
			if found != nil {
				return nil
			}
			found = n
		}
		return found
	}
	for _, t := range rest {
		kind := defined(p.to, t).Type
		if f := only(from, p.from, kind); f != nil && only(rest, p.to, kind) != nil {
			p.pair(path, t, f)
		}
	}
}

func (p *pairing) pair(path string, to, from *avro.SchemaNode) {
	place := to
	to, from = defined(p.to, to), defined(p.from, from)
	p.fitValues(place, to, from)
	to = defined(p.to, place)
	switch {
	case to.Type == "union" || from.Type == "union":
		p.pairBranches(path, branches(to), branches(from))
		return
	case !p.strict && isTime(to.LogicalType) && isTime(from.LogicalType) && unit(to.LogicalType) != unit(from.LogicalType):
		// Both are plain numbers to Avro. It would read milliseconds as microseconds.
		p.err = cmp.Or(p.err,
			fmt.Errorf("field %s: the times have different units (%s is read, %s was written)", path, to.LogicalType,
				from.LogicalType))
		return
	case to.Type != from.Type:
		return
	case to.Type == "array":
		p.pair(path+"[]", to.Items, from.Items)
		return
	case to.Type == "map":
		p.pair(path+"{}", to.Values, from.Values)
		return
	case !isNamed(to):
		return
	}
	names := [2]string{fullName(to), fullName(from)}
	if p.seen[names] {
		return
	}
	p.seen[names] = true
	if from.Name != to.Name && !slices.Contains(to.Aliases, names[1]) {
		to.Aliases = append(to.Aliases, names[1])
		p.changed = true
	}
	if to.Type != "record" {
		return
	}
	for i := range from.Fields {
		f := &from.Fields[i]
		at := strings.TrimPrefix(path+"."+f.Name, ".")
		n := slices.IndexFunc(to.Fields, func(t avro.SchemaField) bool {
			return t.Name == f.Name || !p.strict && slices.Contains(t.Aliases, f.Name)
		})
		if n < 0 {
			p.more = append(p.more, at)
			continue
		}
		field := &to.Fields[n]
		kind := field.Type.Type
		p.pair(at, &field.Type, &f.Type)
		if kind == "string" && field.Type.Type == "enum" {
			field.HasDefault, field.Default = false, nil // the default need not be one of the symbols
		}
	}
	if p.strict {
		for i := range to.Fields {
			p.changed = p.changed || to.Fields[i].HasDefault || len(to.Fields[i].Aliases) > 0
			to.Fields[i].HasDefault, to.Fields[i].Default, to.Fields[i].Aliases = false, nil, nil
		}
	}
}

// fitValues changes the reader's type at a place where Avro's rules are stricter than Go types:
//
//   - An enum's symbol is a text in Go. So a reader takes over the writer's symbols, and a text can
//     be written as an enum.
//   - A decimal may have more or fewer digits, as long as its scale is the same.
//   - The Go type of a decimal is a pointer. It can be written even if the schema does not allow
//     null, as long as it is not nil.
//
// to is the definition of the type at that place.
func (p *pairing) fitValues(place, to, from *avro.SchemaNode) {
	switch {
	case to.Type == "string" && from.Type == "enum" && !p.strict:
		*place = avro.SchemaNode{Type: "enum", Name: from.Name, Namespace: from.Namespace, Symbols: from.Symbols}
	case to.Type == "enum" && from.Type == "string" && p.strict:
		definition := *to // other places may refer to it
		p.to[fullName(to)] = &definition
		*place = avro.SchemaNode{Type: "string"}
	case to.Type == "enum" && from.Type == "enum" && !p.strict && !to.HasEnumDefault:
		for _, symbol := range from.Symbols {
			if !slices.Contains(to.Symbols, symbol) {
				to.Symbols, p.changed = append(to.Symbols, symbol), true
			}
		}
		return
	case to.LogicalType == "decimal" && to.Type == "bytes" && p.strict && isOptionalDecimal(from):
		*place = avro.SchemaNode{Type: "union", Branches: []avro.SchemaNode{{Type: "null"}, *to}}
	case to.LogicalType == "decimal" && from.LogicalType == "decimal" && to.Scale == from.Scale &&
		to.Precision != from.Precision && (!p.strict || to.Precision > from.Precision):
		to.Precision = from.Precision
	default:
		return
	}
	p.changed = true
}

func isOptionalDecimal(n *avro.SchemaNode) bool {
	return n.Type == "union" && slices.ContainsFunc(n.Branches, func(b avro.SchemaNode) bool {
		return b.LogicalType == "decimal"
	})
}

func isText(kind string) bool { return kind == "string" || kind == "enum" }

func isTime(logicalType string) bool {
	return logicalType == "date" || strings.Contains(logicalType, "time-") || strings.Contains(logicalType, "timestamp-")
}

// unit returns a logical type for times without the difference between local times and others.
func unit(logicalType string) string { return strings.TrimPrefix(logicalType, "local-") }

// branches returns the types of a union. Any other type is its own only branch.
func branches(n *avro.SchemaNode) (all []*avro.SchemaNode) {
	if n.Type != "union" {
		return []*avro.SchemaNode{n}
	}
	for i := range n.Branches {
		all = append(all, &n.Branches[i])
	}
	return all
}

// defined returns the definition that a node refers to, or the node itself.
func defined(types map[string]*avro.SchemaNode, n *avro.SchemaNode) *avro.SchemaNode {
	if d := types[n.Type]; d != nil {
		return d
	}
	return n
}

func isNamed(n *avro.SchemaNode) bool {
	return n.Type == "record" || n.Type == "error" || n.Type == "enum" || n.Type == "fixed"
}

// types returns the named types that a schema defines, by full name. It also replaces short
// references to them with the full name.
func types(n *avro.SchemaNode) map[string]*avro.SchemaNode {
	all := make(map[string]*avro.SchemaNode)
	var walk func(n *avro.SchemaNode, namespace string)
	walk = func(n *avro.SchemaNode, namespace string) {
		if isNamed(n) {
			full := fullName(n)
			all[full] = n
			namespace = full[:max(0, strings.LastIndexByte(full, '.'))]
		} else if full := namespace + "." + n.Type; all[full] != nil {
			n.Type = full
		}
		for _, part := range partsOf(n) {
			walk(part, namespace)
		}
	}
	walk(n, "")
	return all
}

func fullName(n *avro.SchemaNode) string {
	if n.Namespace == "" || n.Name == "" || strings.Contains(n.Name, ".") {
		return n.Name
	}
	return n.Namespace + "." + n.Name
}

// sameBytes reports whether every value has the same bytes in both schemas. The names of types do
// not matter.
func sameBytes(a, b registry.Schema) bool {
	x, err := parse(a)
	y, err2 := parse(b)
	if err != nil || err2 != nil {
		return false
	}
	p, q := x.Root(), y.Root()
	return likeness{types(p), types(q), make(map[[2]string]bool)}.of(p, q)
}

// likeness compares two schemas. left and right have their named types.
type likeness struct {
	left, right map[string]*avro.SchemaNode
	seen        map[[2]string]bool
}

func (l likeness) of(p, q *avro.SchemaNode) bool {
	p, q = defined(l.left, p), defined(l.right, q)
	if p.Type != q.Type || p.Size != q.Size || !slices.Equal(p.Symbols, q.Symbols) || len(p.Fields) != len(q.Fields) ||
		len(p.Branches) != len(q.Branches) {
		return false
	}
	if isNamed(p) {
		names := [2]string{fullName(p), fullName(q)}
		if l.seen[names] {
			return true // already being compared, or compared before
		}
		l.seen[names] = true
	}
	for i := range p.Fields {
		if p.Fields[i].Name != q.Fields[i].Name || !l.of(&p.Fields[i].Type, &q.Fields[i].Type) {
			return false
		}
	}
	for i := range p.Branches {
		if !l.of(&p.Branches[i], &q.Branches[i]) {
			return false
		}
	}
	switch p.Type {
	case "array":
		return l.of(p.Items, q.Items)
	case "map":
		return l.of(p.Values, q.Values)
	}
	return true
}
