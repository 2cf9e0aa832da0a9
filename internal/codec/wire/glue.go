package wire

import "errors"

// ErrGlue is the error for a record that AWS Glue's serializers have written.
var ErrGlue = errors.New("the record has the framing of AWS Glue Schema Registry, which kolk does not read: " +
	"let the producer use Confluent's framing, or decode the topic with your own serde.Func")

// OrGlue returns ErrGlue if decoding src has failed and src has Glue's framing, and err otherwise.
// That framing is the version 3, a byte for the compression, and the UUID of the schema.
func OrGlue(src []byte, err error) error {
	const size, version, uncompressed, zlib = 18, 3, 0, 5
	if err == nil || len(src) < size || src[0] != version {
		return err
	}
	if src[1] == uncompressed || src[1] == zlib {
		return ErrGlue
	}
	return err
}
