package leasehold

import (
	"database/sql/driver"
	"fmt"
	"math/big"
	"strconv"
	"strings"
)

// Fence is a fencing token: a number that grows with every holder. Send it with
// each write, and let the receiver reject lower ones.
//
// On some clusters tokens need more than 64 bits. A Fence is exact at any size.
// In JSON and SQL it is a decimal string. The zero value is 0.
type Fence struct {
	digits string // Without leading zeros, so that == compares the numbers.
}

// ParseFence parses a decimal number.
func ParseFence(text string) (Fence, error) {
	if text == "" || strings.Trim(text, "0123456789") != "" {
		return Fence{}, fmt.Errorf("leasehold: %q is not a fencing token", text)
	}
	return Fence{strings.TrimLeft(text, "0")}, nil
}

// String returns the token in decimal.
func (f Fence) String() string {
	if f.digits == "" {
		return "0"
	}
	return f.digits
}

// BigInt returns the token as a new big.Int.
func (f Fence) BigInt() *big.Int {
	number, _ := new(big.Int).SetString(f.String(), 10)
	return number
}

// Int64 returns the token, or an error if it does not fit.
func (f Fence) Int64() (int64, error) {
	number, err := strconv.ParseInt(f.String(), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("leasehold: fencing token %s does not fit into an int64: %w", f, strconv.ErrRange)
	}
	return number, nil
}

// Compare returns -1, 0 or +1 if f is lower than, equal to or higher than other.
func (f Fence) Compare(other Fence) int { return f.BigInt().Cmp(other.BigInt()) }

// Value implements [driver.Valuer].
func (f Fence) Value() (driver.Value, error) { return f.String(), nil }

// MarshalText implements [encoding.TextMarshaler].
func (f Fence) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (f *Fence) UnmarshalText(text []byte) (err error) {
	*f, err = ParseFence(string(text))
	return err
}
