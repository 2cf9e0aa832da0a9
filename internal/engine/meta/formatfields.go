package meta

import (
	"regexp"
	"slices"
)

// HasField reports whether a FormatHash has a value in a field. A short hash has no fields.
func HasField(hash uint64, name, value string) bool {
	shift := 48 - 16*slices.Index(fields, name)
	return uint16(hash>>shift) == uint16(FormatHash(name+"="+value)>>shift)
}

// Placements is how FormatDiff names the options that set state.Decl.Placement.
const Placements = "Repartitioned or PartitionedAs"

var placement = regexp.MustCompile(`^placed\((function|.*?,\d+)\)`)

// placementDiff describes a changed key field in terms of the options that the user has edited. It
// is empty if neither key has a placement. was is empty if only the hash is known.
func placementDiff(was string, oldHash uint64, now string) string {
	plain := placement.ReplaceAllString(now, "")
	wasPlaced := placement.MatchString(was) || HasField(oldHash, "key", "placed("+plain+",0)"+plain)
	switch isPlaced := plain != now; {
	case isPlaced && HasField(oldHash, "key", plain):
		return Placements + " was added"
	case isPlaced:
		return "the key format, " + Placements + " has changed"
	case wasPlaced:
		return Placements + " was removed"
	}
	return ""
}
