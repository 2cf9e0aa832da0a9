package connect

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
)

// The names of decimals.
const (
	// Decimal is the bytes of the unscaled number. The schema has the parameter "scale".
	Decimal = "org.apache.kafka.connect.data.Decimal"
	// VariableScaleDecimal is a struct with the fields "scale" and "value", which has such bytes.
	VariableScaleDecimal = "io.debezium.data.VariableScaleDecimal"
)

// MaxDigits limits the length, the scale and the exponent of a decimal. Without a limit, a few
// bytes could stand for a number of gigabytes. It is the largest scale of PostgreSQL.
const MaxDigits = 16383

var errDigits = fmt.Errorf("the length or the scale of the decimal is above the limit of %d", MaxDigits)

// Rat returns a decimal. unscaled is in two's complement and big-endian order.
func Rat(unscaled []byte, scale int) (*big.Rat, error) {
	if len(unscaled) > MaxDigits || scale > MaxDigits || scale < -MaxDigits {
		return nil, errDigits
	}
	n := new(big.Int).SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))))
	}
	if scale < 0 {
		return new(big.Rat).SetInt(n.Mul(n, power(-scale))), nil
	}
	return new(big.Rat).SetFrac(n, power(scale)), nil
}

// Text returns a decimal with all digits of its scale, such as "123.40".
func Text(unscaled []byte, scale int) (string, error) {
	r, err := Rat(unscaled, scale)
	if err != nil {
		return "", err
	}
	return r.FloatString(max(scale, 0)), nil
}

// ParseRat reads a decimal such as "-123.45" or "1.2E+3".
func ParseRat(text string) (*big.Rat, error) {
	exponent := 0
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		exponent, _ = strconv.Atoi(text[i+1:]) // the nearest int if too large; SetString checks the syntax
	}
	if len(text) > MaxDigits || exponent > MaxDigits || exponent < -MaxDigits {
		return nil, errDigits
	}
	if strings.Trim(text, "0123456789+-.eE") == "" { // SetString also takes fractions and other bases
		if r, ok := new(big.Rat).SetString(text); ok {
			return r, nil
		}
	}
	return nil, fmt.Errorf("%.50q is no decimal number", text)
}

// Unscaled is the inverse of Rat. It returns the fewest bytes, as Java does, and never rounds.
func Unscaled(r *big.Rat, scale int) ([]byte, error) {
	unit, err := Rat([]byte{1}, scale)
	if err != nil {
		return nil, err
	}
	if !unit.Quo(r, unit).IsInt() {
		digits, _ := r.FloatPrec()
		return nil, fmt.Errorf("%.50s has more digits than the scale %d allows", r.FloatString(max(digits, scale+1)), scale)
	}
	n, negative := unit.Num(), r.Sign() < 0
	if negative {
		n.Not(n)
	}
	b := n.FillBytes(make([]byte, n.BitLen()/8+1))
	for i := 0; negative && i < len(b); i++ {
		b[i] = ^b[i]
	}
	return b, nil
}

func power(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }
