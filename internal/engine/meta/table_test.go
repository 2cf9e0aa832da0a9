package meta

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table of names in internal/stored-formats.md")

// numbersIn returns the paths of all fields of the type Number in a struct, by their addresses.
func numbersIn(v reflect.Value, path string, into map[*Number]string) map[*Number]string {
	switch v = reflect.Indirect(v); {
	case v.Kind() != reflect.Struct:
	case v.Type() == reflect.TypeFor[Number]():
		into[(*Number)(v.Addr().UnsafePointer())] = path
	default:
		for i := range v.NumField() {
			numbersIn(v.Field(i), strings.TrimPrefix(path+"."+v.Type().Field(i).Name, "."), into)
		}
	}
	return into
}

// numberIn returns the field of a row, or nil if its numbers are in a map.
func (r *row) numberIn(m *Meta) *Number {
	switch {
	case r.field != nil:
		return r.field(m)
	case r.markField != nil:
		return r.markField(m.Marks)
	}
	return nil
}

func TestEachFieldHasOneRow(t *testing.T) {
	m := &Meta{Marks: new(Marks)}
	counts := make(map[any]int)
	for _, r := range rows {
		counts[r.numberIn(m)]++
		counts[r.mark]++
		counts[r.clock]++
	}
	for n, path := range numbersIn(reflect.ValueOf(m), "", make(map[*Number]string)) {
		if counts[n] != 1 {
			t.Errorf("the field %s has %d rows in table.go, want 1", path, counts[n])
		}
	}
	for k := MarkKind(1); k < markKinds; k++ {
		if counts[k] != 1 {
			t.Errorf("MarkKind %d has %d rows in table.go, want 1", k, counts[k])
		}
	}
	for k := clockKind(1); k < clockKinds; k++ {
		if counts[k] != 1 {
			t.Errorf("clockKind %d has %d rows in table.go, want 1", k, counts[k])
		}
	}
}

// A field of another type than Number would pass the test above, and never be stored.
func TestOnlyNumbersAreAddedWithoutALayout(t *testing.T) {
	const laidOut = " PartitionTime Finals Unknown Foreign V1 TransactionalID Inputs Parts Forgot Clocks Cursor Sorting " +
		"Positions Remarks HasCalls HasTimers HasLimits LacksTimes owned isCopy keepsLoad "
	var check func(of reflect.Type)
	check = func(of reflect.Type) {
		for f := range of.Fields() {
			switch {
			case f.Type == reflect.TypeFor[Number](), strings.Contains(laidOut, " "+f.Name+" "):
			case f.Type == reflect.TypeFor[*Marks]():
				check(f.Type.Elem())
			case f.Type.Kind() == reflect.Struct:
				check(f.Type)
			default:
				t.Errorf("%s.%s is not stored: make it a Number with a row in table.go, or encode it and list it here",
					of.Name(), f.Name)
			}
		}
	}
	check(reflect.TypeFor[Meta]())
}

func TestRowsAskOnlyForWhatTheirEncodingCanDo(t *testing.T) {
	seen := make(map[string]bool)
	for _, r := range rows {
		isClock := r.as == clock || r.as == carriedClock
		key := fmt.Sprint(isClock, r.as == mark, r.prefix)
		for problem, is := range map[string]bool{
			"has the name of another row":           seen[key],
			"is an entry, so it must begin with /":  r.as == entry && r.field != nil && r.name[0] != '/',
			"is a clock, which is never left out":   isClock && r.room != stays,
			"is spare, so it must be an entry":      r.room == spare && (r.as != entry || r.field == nil),
			"is carried, so it needs a clockKind":   r.as == carriedClock && r.clock == 0,
			"has the home of another encoding":      (r.as == mark) != (r.markField != nil || r.mark != 0),
			"is a field, so it cannot have owners":  r.hasOwner && (r.field != nil || r.markField != nil),
			"lacks a rule for restores":             r.restore.text == "",
			"needs owners, as a restore changes it": r.mark != 0 && r.restore.apply != nil && r.owners == nil,
			"is in a map that restores only copy":   r.entries != 0 && r.restore.apply != nil,
		} {
			if is {
				t.Errorf("%s %s", r.name, problem)
			}
		}
		seen[key] = true
	}
}

func TestEachFieldKeepsAbsentApartFromAllValues(t *testing.T) {
	for _, r := range rows {
		for _, want := range []Number{{}, Some(-1), Some(0), Some(1 << 50)} {
			m := Meta{PartitionTime: 7, Marks: new(Marks)}
			if r.numberIn(&m) == nil {
				continue
			}
			*r.numberIn(&m) = want
			got, err := DecodeMeta(m.Encode())
			if err != nil || *r.numberIn(&got) != want {
				t.Errorf("%s: %+v became %+v, %v", r.name, want, got, err)
			}
		}
	}
}

func TestPageHasTheTable(t *testing.T) {
	const page, begin = "../../stored-formats.md", "./internal/engine/meta -update -->\n"
	m := &Meta{Marks: new(Marks)}
	paths := numbersIn(reflect.ValueOf(m), "", make(map[*Number]string))
	encodings := map[encoding]string{entry: "entry", clock: "clock", carriedClock: "carried clock", mark: "mark"}
	want := "| Name | Encoding | In package `meta` | May be left out | A restore | A backfill |\n|---|---|---|---|---|---|\n"
	for _, r := range rows {
		want += fmt.Sprintf("| `%s` | %s | `%s` | %s | %s | %s |\n", r.name, encodings[r.as], r.api+paths[r.numberIn(m)],
			map[room]string{spare: "first", mayGo: "yes", stays: "no"}[r.room], r.restore.text,
			map[bool]string{false: "keeps it", true: "sets it"}[r.backfill != nil])
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, ok := strings.Cut(string(text), begin)
	got, tail, _ := strings.Cut(rest, "\n\n")
	switch {
	case !ok:
		t.Errorf("%s has no comment that ends in %q", page, begin)
	case *update:
		if err := os.WriteFile(page, []byte(head+begin+want+"\n"+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	case got+"\n" != want:
		t.Errorf("%s does not fit table.go; run: go test ./internal/engine/meta -update", page)
	}
}
