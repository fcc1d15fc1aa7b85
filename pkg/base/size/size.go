// Package size turns numbers of bytes into what people read and type: "1.5K", "12M",
// "4KiB". It prints as GNU coreutils does, so that ls, du and df agree with each other
// and with the scripts that read them.
package size

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"
)

const letters = "KMGTPE"

// A Format writes a number of bytes.
type Format func(bytes uint64) string

// Human writes powers of 1024: "512", "1.5K", "12M". It is rounded up, never down, and
// has one decimal below ten.
func Human(bytes uint64) string { return human(bytes, 1024, letters) }

// HumanSI writes powers of 1000: "512", "1.5k", "12M".
func HumanSI(bytes uint64) string { return human(bytes, 1000, "kMGTPE") }

func human(bytes, base uint64, letters string) string {
	if bytes < base {
		return strconv.FormatUint(bytes, 10)
	}
	unit, power := base, 0
	for power < len(letters)-1 && bytes/unit >= base {
		unit *= base
		power++
	}
	// Only below ten units are tenths shown, so this cannot overflow where it counts.
	if whole := bytes / unit; whole < 10 {
		high, low := bits.Mul64(bytes%unit, 10)
		tenths, rest := bits.Div64(high, low, unit)
		if rest > 0 {
			tenths++
		}
		if tenths += whole * 10; tenths < 100 {
			return fmt.Sprintf("%d.%d%c", tenths/10, tenths%10, letters[power])
		}
		return fmt.Sprintf("10%c", letters[power])
	}
	whole := Blocks(bytes, unit)
	if whole == base && power < len(letters)-1 {
		return fmt.Sprintf("1.0%c", letters[power+1])
	}
	return fmt.Sprintf("%d%c", whole, letters[power])
}

// Blocks returns how many blocks of unit bytes hold a number of bytes.
func Blocks(bytes, unit uint64) uint64 {
	blocks := bytes / unit
	if bytes%unit > 0 {
		blocks++
	}
	return blocks
}

// In returns the format that counts blocks of unit bytes, rounded up.
func In(unit uint64) Format {
	return func(bytes uint64) string { return strconv.FormatUint(Blocks(bytes, unit), 10) }
}

// ParseFormat reads the argument of --block-size: "1K" counts blocks of 1024 bytes,
// "K" does too and writes the letter behind the number; "human-readable" and "si" are
// Human and HumanSI.
func ParseFormat(text string) (Format, error) {
	switch text {
	case "human-readable":
		return Human, nil
	case "si":
		return HumanSI, nil
	}
	unit, err := Parse(text)
	if err != nil {
		return nil, err
	}
	if unit == 0 {
		return nil, errors.New("the block size must be at least one byte")
	}
	if text[0] >= '0' && text[0] <= '9' {
		return In(unit), nil
	}
	return func(bytes uint64) string { return In(unit)(bytes) + text }, nil
}

// Parse reads a number of bytes: "10", "4K" and "4KiB" (1024), "4KB" (1000), up to E.
// A letter alone is one of its unit.
func Parse(text string) (uint64, error) {
	digits := strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	if digits < 0 {
		digits = len(text)
	}
	number, suffix := uint64(1), text[digits:]
	if digits > 0 || suffix == "" {
		var err error
		if number, err = strconv.ParseUint(text[:digits], 10, 64); errors.Is(err, strconv.ErrRange) {
			return 0, fmt.Errorf("%s is too large", text)
		} else if err != nil {
			return 0, fmt.Errorf("%q is not a size such as 512, 4K or 10MB", text)
		}
	}
	unit, ok := unitOf(suffix)
	if !ok {
		return 0, fmt.Errorf("%q is not a size such as 512, 4K or 10MB", text)
	}
	if number > math.MaxUint64/unit {
		return 0, fmt.Errorf("%s is too large", text)
	}
	return number * unit, nil
}

func unitOf(suffix string) (uint64, bool) {
	if suffix == "" {
		return 1, true
	}
	power := strings.IndexByte(letters, suffix[0]&^0x20) // either case
	base := uint64(1024)
	switch suffix[1:] {
	case "", "iB":
	case "B":
		base = 1000
	default:
		return 0, false
	}
	unit := uint64(1)
	for range power + 1 {
		unit *= base
	}
	return unit, power >= 0
}
