package cdc

import (
	"encoding/base64"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// placeholders has the default of unavailable.value.placeholder, as each type of column holds it.
// The keys are JSON without white space.
var placeholders = func() map[string]bool {
	const text = "__debezium_unavailable_value"
	hstore := fmt.Sprintf("{%q:%[1]q}", text)
	all := map[string]bool{hstore: true, strings.ReplaceAll(fmt.Sprint([]byte(text)), " ", ","): true}
	for _, s := range []string{
		text, hstore, base64.StdEncoding.EncodeToString([]byte(text)),
		"b68a35a7-17ad-35b3-af2a-ae46edb4545a", // the name-based UUID of the text
	} {
		all[strconv.Quote(s)], all["["+strconv.Quote(s)+"]"] = true, true
	}
	return all
}()

func isUnavailable(raw value) bool {
	if len(raw) < 30 || raw[0] == '"' {
		return len(raw) < 100 && placeholders[string(raw)]
	}
	compact := make([]byte, 0, 256)
	for i := 0; i < len(raw) && len(compact) < cap(compact); i++ {
		if raw[i] > ' ' {
			compact = append(compact, raw[i])
		}
	}
	return placeholders[string(compact)]
}

// checkArrays is for an update without the old row. Debezium has no placeholder for arrays such as
// numeric[], and writes NULL for them. That may also be the true value, so the record passes.
func (r reading) checkArrays(row reflect.Value) {
	if !r.mayBe(postgreSQL) {
		return
	}
	for _, f := range r.structs[r.row].fields {
		v := row.FieldByIndex(f.index)
		t := v.Type()
		if t.Kind() == reflect.Pointer {
			t, v = t.Elem(), v.Elem()
		}
		isArray := t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8
		if isArray && (!v.IsValid() || v.Len() == 0) && !f.wasEmpty.Swap(true) {
			remedy := fullIdentity
			if r.database == unnamed {
				remedy = "if the table is in PostgreSQL, " + remedy + ", unless it has that already"
			}
			r.notice("array "+f.name, fmt.Sprintf("a row that may be an update has no elements for field %s of %v, "+
				"and Debezium writes the same for some large arrays whose value is unavailable (TOAST)",
				f.name, r.row), remedy)
		}
	}
}
