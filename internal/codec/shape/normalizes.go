package shape

// Normalizes reports whether a serde, or one that it wraps, gives each key one encoding. A
// producer's bytes must then be encoded again before they are stored or choose a partition.
func Normalizes(s any) bool {
	switch s := s.(type) {
	case interface{ NormalizesBytes() }:
		return true
	case Wrapper:
		return Normalizes(s.WrappedSerde())
	}
	return false
}
