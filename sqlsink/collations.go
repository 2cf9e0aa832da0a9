package sqlsink

import (
	"fmt"
	"strings"
)

// A collation may find different keys equal, as the default of MariaDB does with "ann", "Ann" and
// "ann ". Most keys never meet such a twin, so the sink does not refuse the column. Its upsert
// compares the bytes of the key with those of the row that it has hit, and fails if they differ.
// That needs no round trip, happens under the row's lock, and covers the rows of one statement.
// No dialect can raise an error in an expression, so each gets one that fails for such a row.

// otherKey is no boolean, and PostgreSQL quotes it in its error.
const otherKey = "the row has another key"

// sameBytes returns the condition that two texts are the same, whatever their collation.
func (d dialect) sameBytes(a, b string) string {
	switch d {
	case postgres:
		return fmt.Sprintf(`%s::text COLLATE "C" = %s::text`, a, b)
	case mysql: // an argument has the character set of the connection
		return fmt.Sprintf("CAST(CONVERT(%s USING utf8mb4) AS BINARY) = CAST(CONVERT(%s USING utf8mb4) AS BINARY)", a, b)
	}
	return a + " = " + b + " COLLATE BINARY"
}

// requireSameKey returns a condition for the update of an upsert. It is true if these key columns
// have the same bytes in the old and the new row, and fails otherwise.
func (d dialect) requireSameKey(names []string) string {
	var all []string
	for _, name := range names {
		name = d.quote("", name)
		if d == mysql { // both have the column's character set
			all = append(all, fmt.Sprintf("CAST(%s AS BINARY) = CAST(VALUES(%[1]s) AS BINARY)", name))
		} else {
			all = append(all, d.sameBytes("t."+name, "excluded."+name))
		}
	}
	isSame := strings.Join(all, " AND ")
	switch d {
	case postgres:
		return "(CASE WHEN " + isSame + " THEN 'true' ELSE '" + otherKey + "' END)::boolean"
	case mysql:
		return "exp(1000 * (NOT (" + isSame + "))) > 0"
	}
	return "abs(-9223372036854775807 - (NOT (" + isSame + "))) > 0"
}

// isOtherKey reports whether an error is that of requireSameKey.
func (d dialect) isOtherKey(err error) bool {
	sign := map[dialect]string{postgres: otherKey, mysql: "exp(1000 * ", sqlite: "integer overflow"}[d]
	return strings.Contains(err.Error(), sign)
}

func (d dialect) otherKeyError(names []string) error {
	exact := map[dialect]string{postgres: "the type text with a deterministic collation",
		mysql: "a collation such as utf8mb4_nopad_bin, or utf8mb4_0900_bin in MySQL", sqlite: "the collation BINARY"}[d]
	return badData{fmt.Errorf("its key would take the row of another key that the database finds equal, "+
		"such as one in another letter case; give the columns %q %s", names, exact)}
}
