package text

import (
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"
	"time"
)

// encodeUntyped encodes a value with members of type any, whose meaning only the Avro schema has.
// The encoder takes a string for bytes, and drops unknown members. What it reads back shows both.
func (c *Codec) encodeUntyped(v any) ([]byte, error) {
	b, err := c.Encode(v)
	if err != nil {
		return nil, err
	}
	stored, err := c.decode(b, nil)
	if err == nil {
		err = retype(reflect.ValueOf(&v).Elem(), stored)
	}
	if err != nil {
		return nil, c.wrap("read", err)
	}
	return c.Encode(v)
}

// retype gives the untyped parts of a settable value the types that they have in stored.
func retype(given, stored reflect.Value) (err error) {
	if stored.Kind() == reflect.Interface {
		stored = stored.Elem()
	}
	switch kind := given.Kind(); {
	case !stored.IsValid() || !given.CanSet() || given.IsZero():
	case kind == reflect.Interface:
		return retypeAny(given, stored)
	case given.Type() != stored.Type():
	case kind == reflect.Pointer:
		return retype(given.Elem(), stored.Elem())
	case kind == reflect.Struct:
		for i := 0; err == nil && i < given.NumField(); i++ {
			err = retype(given.Field(i), stored.Field(i))
		}
	case kind == reflect.Slice:
		for i := 0; err == nil && i < min(given.Len(), stored.Len()); i++ {
			err = retype(given.Index(i), stored.Index(i))
		}
	case kind == reflect.Map:
		for name, member := range given.Seq2() {
			if !stored.MapIndex(name).IsValid() {
				return fmt.Errorf("the schema has no member %q: correct its name", name)
			}
			member = settable(member)
			if err := retype(member, stored.MapIndex(name)); err != nil {
				return fmt.Errorf("member %q: %w", name, err)
			}
			given.SetMapIndex(name, member)
		}
	}
	return err
}

func retypeAny(given, stored reflect.Value) (err error) {
	v := settable(given.Elem())
	switch was := stored.Interface().(type) {
	case []byte:
		b, err := base64.StdEncoding.DecodeString(v.String())
		if err != nil {
			return errors.New("it has bytes: write them as a string in base64")
		}
		v = reflect.ValueOf(b)
	case time.Duration: // it is shown in ns, and the encoder counts in the schema's unit
		if was != 0 {
			return errors.New(`the unit of a time of day is ambiguous: give the whole record as {"$base64": ...}`)
		}
	default:
		err = retype(v, stored)
	}
	given.Set(v)
	return err
}

func settable(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	return out
}
