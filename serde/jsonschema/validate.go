package jsonschema

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kolkstreams/kolk/serde/registry"
)

// A step applies one subschema to one part of the value. The number of steps for one value can vary
// between runs.

// The limits of one validation. A step is one part of the schema applied to one part of the value.
const (
	maxDepth     = 200
	baseSteps    = 500_000
	stepsPerByte = 2
)

// base is the URI that relative references are resolved against; nothing is fetched. Under this
// host the library does not check a schema against its metaschema, which is stricter than
// registries are.
const base = "https://json-schema.org/registry/"

// newer finds signs of draft 2020-12, which Pydantic and OpenAPI use without "$schema".
var newer = regexp.MustCompile(`/2020-12/schema|"(\$defs|\$anchor|\$dynamicRef|prefixItems|m(in|ax)Contains|` +
	`dependent(Required|Schemas)|unevaluated(Items|Properties))"\s*:`)

// validatorOf returns a function that checks JSON values against a schema of the registry.
func validatorOf(s registry.Schema) (func([]byte) error, error) {
	first, err := compile(s)
	if err != nil {
		return nil, fmt.Errorf("values cannot be validated with the schema: %.500s; jsonschema.For does not validate",
			strings.ReplaceAll(err.Error(), base, ""))
	}
	var idle sync.Pool
	idle.Put(first)
	return func(text []byte) (err error) {
		v, ok := idle.Get().(*validator)
		if !ok {
			if v, err = compile(s); err != nil {
				return err
			}
		}
		defer idle.Put(v)
		return v.check(text)
	}, nil
}

// validator is a compiled schema that counts its steps. One goroutine may use it at a time.
type validator struct {
	root *jsonschema.Schema
	// negated decides. Under "not", the library leaves a branch at its first error, and collects no
	// details.
	negated *jsonschema.Schema
	steps   int // that are left
}

func compile(s registry.Schema) (v *validator, err error) {
	const root, negated = base + "schema@root", base + "schema@negated"
	c := jsonschema.NewCompiler()
	if c.DefaultDraft(jsonschema.Draft7); newer.MatchString(s.Text) {
		c.DefaultDraft(jsonschema.Draft2020)
	}
	c.UseLoader(references{
		{Name: root, Schema: s},
		{Name: negated, Schema: registry.Schema{Text: `{"not":{"$ref":"` + root + `"}}`}},
	})
	v = new(validator)
	if v.root, err = c.Compile(root); err != nil {
		return nil, err
	}
	if v.negated, err = c.Compile(negated); err != nil {
		return nil, err
	}
	v.meter(reflect.ValueOf(v.root), map[*jsonschema.Schema]bool{})
	return v, nil
}

// references are all the schemas that the library may load.
type references []registry.Reference

// Load implements jsonschema.URLLoader.
func (all references) Load(uri string) (any, error) {
	var best registry.Reference
	if all.find(uri, &best); best.Name == "" {
		return nil, errors.New("it is no draft from 4 to 2020-12, and the schema does not list a reference of this name")
	}
	return parse(best.Schema)
}

// find looks for the longest name with which a URI ends, also in the references of references.
func (all references) find(uri string, best *registry.Reference) {
	for _, r := range all {
		fits := uri == r.Name || strings.HasSuffix(uri, "/"+r.Name) ||
			strings.HasSuffix(uri, "/"+strings.TrimLeft(r.Name, "./"))
		if fits && len(r.Name) > len(best.Name) {
			*best = r
		}
		references(r.Schema.References).find(uri, best)
	}
}

var errSteps = errors.New("too many steps")

// meter makes all schemas that x leads to count their steps. The library has no limit, but calls
// the check of "format" before it descends. The counter takes that place: formats are annotations.
func (v *validator) meter(x reflect.Value, seen map[*jsonschema.Schema]bool) {
	switch kind := x.Kind(); {
	case !x.IsValid() || x.IsZero():
	case kind == reflect.Interface || x.Type() == reflect.TypeFor[*jsonschema.DynamicRef]():
		v.meter(x.Elem(), seen)
	case kind == reflect.Struct:
		for _, field := range x.Fields() {
			v.meter(field, seen)
		}
	case kind == reflect.Map || kind == reflect.Slice:
		for _, element := range x.Seq2() {
			v.meter(element, seen)
		}
	case x.Type() == reflect.TypeFor[*jsonschema.Schema]():
		s := (*jsonschema.Schema)(x.UnsafePointer()) // dynamic anchors are in a private field
		if !seen[s] {
			seen[s] = true
			s.Format = &jsonschema.Format{Validate: func(value any) error { v.count(s, value); return nil }}
			v.meter(x.Elem(), seen)
		}
	}
}

// count includes branches and children, because those of a wrong type fail before they count.
func (v *validator) count(s *jsonschema.Schema, value any) {
	v.steps -= 1 + len(s.AllOf) + len(s.AnyOf) + len(s.OneOf)
	switch value := value.(type) {
	case map[string]any:
		v.steps -= len(value)
	case []any:
		v.steps -= len(value)
	case string:
		v.steps -= len(value) / 32
	}
	if v.steps < 0 {
		panic(errSteps) // an error would only fail one branch
	}
}

func (v *validator) run(s *jsonschema.Schema, value any, steps int) (invalid *jsonschema.ValidationError, err error) {
	defer func() {
		if p := recover(); p == errSteps {
			err = fmt.Errorf("validation takes more than %d steps, the limit for a value of this size; "+
				"jsonschema.For does not validate", steps)
		} else if p != nil {
			err = fmt.Errorf("the schema cannot be applied: %v", p) // such as a multipleOf of 0
		}
	}()
	v.steps = steps
	invalid, _ = errors.AsType[*jsonschema.ValidationError](s.Validate(value))
	return invalid, nil
}

func (v *validator) check(text []byte) error {
	var value any
	if err := json.Unmarshal(text, &value, jsontext.AllowInvalidUTF8(true)); err != nil {
		return err
	}
	depth := depthOf(value)
	if depth > maxDepth {
		return fmt.Errorf("the value has %d levels, and the limit of validation is %d; jsonschema.For does not validate",
			depth, maxDepth)
	}
	if isValid, err := v.run(v.negated, value, baseSteps+stepsPerByte*len(text)); isValid != nil || err != nil {
		return err
	}
	// Each detail has a copy of its path, so deep values get fewer steps.
	e, _ := v.run(v.root, value, baseSteps/(depth+4))
	if e == nil {
		return errors.New("the value does not fit its schema, and is too complex to say where")
	}
	e = deepest(e)
	return fmt.Errorf("the value does not fit %q of its schema: %.300v", strings.Join(e.ErrorKind.KeywordPath(), "/"), e)
}

// deepest returns the cause that lies deepest in the value: its branch was most likely meant.
func deepest(e *jsonschema.ValidationError) *jsonschema.ValidationError {
	if len(e.Causes) == 0 {
		return e
	}
	for i, cause := range e.Causes {
		e.Causes[i] = deepest(cause)
	}
	return slices.MaxFunc(e.Causes, func(a, b *jsonschema.ValidationError) int {
		return len(a.InstanceLocation) - len(b.InstanceLocation)
	})
}

func depthOf(value any) (depth int) {
	switch value := value.(type) {
	case map[string]any:
		for _, v := range value {
			depth = max(depth, depthOf(v))
		}
	case []any:
		for _, v := range value {
			depth = max(depth, depthOf(v))
		}
	default:
		return 0
	}
	return depth + 1
}
