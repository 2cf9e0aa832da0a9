package meta

// Number is a stored number that may be absent. The zero value is absent, which is neither 0 nor
// -1: an earlier release may not know the number, and long metadata may have had no room for it.
type Number struct {
	Value int64
	IsSet bool
}

// Some returns a Number that is present.
func Some(n int64) Number { return Number{n, true} }

// Get returns the number, and whether it is present.
func (n Number) Get() (int64, bool) { return n.Value, n.IsSet }

// Or returns the number, or absent if there is none.
func (n Number) Or(absent int64) int64 {
	if n.IsSet {
		return n.Value
	}
	return absent
}
